// Collects the values that the test packages in node_modules computed while they loaded.
import { accepts } from "@smithy/credential-provider-imds";
import { id } from "draws-random";
import { loadedAt } from "reads-clock";
import { region } from "reads-variable";
import { inner } from "wraps-require";

export { assignUndeclared } from "wraps-require";

export const libraries = { id, loadedAt, region, inner, acceptsRoleAddress: accepts("169.254.170.2") };

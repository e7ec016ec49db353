// What the packages in node_modules saw when they were loaded.
import { accepts } from "@smithy/credential-provider-imds";
import { id } from "draws-random";
import { loadedAt } from "reads-clock";
import { region } from "reads-variable";
import { inner } from "wraps-require";

export { assignUndeclared } from "wraps-require";

export const libraries = { id, loadedAt, region, inner, acceptsRoleAddress: accepts("169.254.170.2") };

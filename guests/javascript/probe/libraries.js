// What the packages in node_modules saw when they were loaded.
import { id } from "draws-random";
import { loadedAt } from "reads-clock";
import { region } from "reads-variable";

export const libraries = { id, loadedAt, region };

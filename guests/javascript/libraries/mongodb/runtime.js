import { hooks } from "../../engine/hooks.js";

hooks.dnsAdvice.push([/^_mongodb\./, "instead of mongodb+srv://, list the servers in a mongodb:// URL"]);

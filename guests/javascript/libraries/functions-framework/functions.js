// Replaces the package @google-cloud/functions-framework. The host calls the function, so it needs no web server.
import { registered } from "../../triggers/cloud-run/framework.js";

const register = (signature) => (name, handler) => void registered.set(name, { handler, signature });

export const cloudEvent = register("cloudevent");
export const http = register("http");
export const typed = register("http");

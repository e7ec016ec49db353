// A consumer often shares code with a web service, and so loads these packages without serving requests.
import express from "express";
import morgan from "morgan";

export function createsRouter() {
  const router = express.Router().get("/orders/:id", (request, response) => response.json(request.params));
  return router.stack.map((layer) => layer.route.path);
}

export function formatsLogLine() {
  const format = morgan.compile(":method :url");
  return format(morgan, { method: "GET", url: "/orders/7" }, {});
}

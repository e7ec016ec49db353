// Tells tenants on plans from those in the configuration file.

import { tenantOf } from "./bindings.js";

/** Whether a handler's name is a shared subscription's placeholder, whose tenant is `*`. */
export function isAllTenants(name) {
  return tenantOf(name) === "*";
}

/** Whether this is one tenant's part of a shared subscription, such as `events@ann`. */
export function isOnPlan({ name }) {
  return name.includes("@");
}

/** Whether the status has a shared subscription. Only the operator sees those. */
export function hasPlans({ subscriptions }) {
  return subscriptions.some((it) => isAllTenants(it.handler));
}

/** The subscriptions for an overview. The operator finds those of tenants on plans by tenant. */
export function mainSubscriptions(status) {
  return hasPlans(status)
    ? status.subscriptions.filter((it) => !isOnPlan(it))
    : status.subscriptions;
}

/** Puts the items about tenants on plans last, so that they can't bury the operator's own. */
export function ownItemsFirst(items, status) {
  if (!hasPlans(status)) return items;

  // Dead letters also give items to tenants that aren't loaded, so look for the other tenants.
  const own = new Set(status.handlers.map((it) => tenantOf(it.name)));
  for (const it of status.subscriptions) {
    if (isOnPlan(it)) own.delete(tenantOf(it.handler));
    else own.add(tenantOf(it.handler));
  }

  const isOwn = ({ tenant, handler }) =>
    !(tenant || handler) || own.has(tenant ?? tenantOf(handler));
  return items.toSorted((a, b) => isOwn(b) - isOwn(a));
}

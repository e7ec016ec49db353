// The identity of a worker. Two workers must not look like the same owner of a lock.
import os from "node:os";

import { post } from "./helpers.js";

const registerOwner = () => post(`${process.env.SERVER_URL}/owners`, `${os.hostname()}:${process.pid}`);

export const lockOwnerOfFirstWorker = () => registerOwner();

export const lockOwnerOfSecondWorker = () => registerOwner();

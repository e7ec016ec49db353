// Runs the work behind the actions on dead letters. Each function reports a *progress*:
// `{ selected, finished, read, waitingFor, planned, totals, failures, errors, isCancelled }`.
//
// Each takes a `task`: `{ onProgress, cancel, leave }`. The signal `cancel` stops the work. The
// signal `leave` only stops watching it.

import { get, path, request, withQuery } from "./api.js";
import { download } from "./bytes.js";
import { size } from "./format.js";

/** The host's limit for one job. */
export const MAX_IDS = 100_000;

const WAIT_MS = 500;
const RETRY_MS = 2_000;
const PAGE_SIZE = 1_000;
const FAILURES = ["failed", "unknown", "duplicate", "not-found", "not-removed"];

const CONCURRENT_READS = 4;

/** The browser holds the whole file before it saves it. */
const MAX_FILE_BYTES = 512 * 1024 * 1024;

/** The ids of the jobs whose results this tab has shown. */
export const reportedJobs = new Set();

export function newProgress() {
  const lists = { planned: [], failures: [], errors: [], totals: new Map() };
  return { selected: 0, finished: 0, read: 0, ...lists };
}

export function cancelJob(id) {
  return request("DELETE", path`v1/jobs/${id}`);
}

/**
 * Starts a job and follows it. Never retries the start, because a request that failed may still
 * have started a job.
 */
export async function runJob(operation, body, task) {
  const job = await request("POST", `v1/dead-letters/${operation}?wait_ms=0`, { body });
  return followJob(job, task);
}

/** Follows a job from a `JobStatus`, or from its beginning if it gets only `{ id }`. */
export async function followJob(job, task) {
  const progress = { ...newProgress(), jobId: job.id };
  let isCancelSent = false;

  for (;;) {
    if (job.results) addStatus(progress, job);
    if (job.done) break;
    task.onProgress({ ...progress });

    if (task.cancel.aborted && !isCancelSent) {
      await retry(() => cancelJob(job.id), progress, task);
      isCancelSent = true;
    }
    task.leave.throwIfAborted();

    const address = withQuery(path`v1/jobs/${job.id}`, { wait_ms: WAIT_MS, after: job.next });
    job = await retry(() => get(address), progress, task);
  }

  if (!task.leave.aborted) reportedJobs.add(job.id);
  return progress;
}

/**
 * Lists the dead letters that "Save" would download. It starts no job on the host, so the role
 * `read` is enough.
 */
export async function listIds(filter, task) {
  const progress = newProgress();
  const withheld = new Map();
  let after = "";

  while (after != null && progress.planned.length <= MAX_IDS) {
    task.leave.throwIfAborted();
    const address = withQuery("v1/dead-letters", { ...filter, limit: PAGE_SIZE, after });
    const page = await retry(() => get(address), progress, task);

    Object.entries(page.withheld).forEach(([id, reason]) => withheld.set(id, reason));
    for (const { id } of page.entries.filter((entry) => !withheld.has(entry.id))) {
      addResult(progress, { id, result: "planned", detail: "to save it in a file" });
    }
    task.onProgress({ ...progress });
    after = page.next;
  }

  withheld.forEach((detail, id) => addResult(progress, { id, result: "failed", detail }));
  return progress;
}

/** Downloads dead letters in the format of `pumphouse dead-letters export`. */
export async function saveMessages(ids, task) {
  const progress = { ...newProgress(), selected: ids.length };
  const lines = [];
  let bytes = 0;

  for (let start = 0; start < ids.length && bytes < MAX_FILE_BYTES; start += CONCURRENT_READS) {
    const batch = ids.slice(start, start + CONCURRENT_READS);
    const results = await Promise.all(batch.map((id) => readMessage(id, progress, task)));
    if (task.cancel.aborted) return { ...newProgress(), isCancelled: true };

    for (const { line, ...result } of results) {
      addResult(progress, result);
      if (line) lines.push(line);
      bytes += line?.length ?? 0;
    }
    task.onProgress({ ...progress });
  }

  if (progress.finished < ids.length) {
    progress.errors = [`the file is full at ${size(bytes)}; use the command to save all`];
  }
  if (lines.length > 0) download("dead-letters.json", lines);
  return progress;
}

async function readMessage(id, progress, task) {
  try {
    const read = () => get(path`v1/dead-letters/${id}`);
    const { message } = await retry(read, progress, { ...task, leave: task.cancel });
    return { id, result: "saved", line: `${JSON.stringify(message)}\n` };
  } catch (error) {
    return { id, result: error.status === 404 ? "not-found" : "failed", detail: error.message };
  }
}

/** Repeats a request after temporary errors, until `task.leave` is aborted. */
async function retry(send, progress, task) {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (!error.isTemporary || task.leave.aborted) throw error;

      task.onProgress({ ...progress, interruption: error.message });
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

function addStatus(progress, job) {
  job.results.forEach((result) => addResult(progress, result));

  const { selected, finished, read, errors } = job;
  Object.assign(progress, { selected, finished, read, errors });
  Object.assign(progress, { waitingFor: job.waiting_for, isCancelled: job.cancelled });
}

function addResult(progress, report) {
  progress.finished += 1;
  progress.totals.set(report.result, (progress.totals.get(report.result) ?? 0) + 1);

  if (report.result === "planned") progress.planned.push(report);
  if (FAILURES.includes(report.result)) progress.failures.push(report);
}

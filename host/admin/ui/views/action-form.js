// The forms of a redrive. Each calls `onSubmit` with fields for the redrive's request.

import { useState } from "preact/hooks";
import { handlersOf } from "../lib/bindings.js";
import { isJson, toBase64, utf8 } from "../lib/bytes.js";
import { size } from "../lib/format.js";
import { html } from "../lib/html.js";
import { Button, ErrorNotice } from "../parts/basics.js";

const MAX_EDITED_LENGTH = 256 * 1024;
const MAX_FILE_BYTES = 16 * 1024 * 1024;

export function BodyForm({ action: { message, draft }, ...rest }) {
  const read = async ({ elements }) => ({ body_base64: toBase64(await readBody(elements.body)) });
  return html`<${Form} read=${read} ...${rest}>
    <${BodyField} original=${message.body} draft=${draft} />
  <//>`;
}

/** For dead letters that name no subscription or handler, or one that no longer exists. */
export function TargetForm({ status, ...rest }) {
  const read = (form) => ({
    to: form.elements.to.value || undefined,
    to_handlers: new FormData(form).getAll("handler"),
  });
  return html`<${Form} read=${read} ...${rest}>
    <${TargetFields} subscriptions=${status.subscriptions} />
  <//>`;
}

function Form({ read, onSubmit, onClose, children }) {
  const [error, setError] = useState(null);

  async function submit(event) {
    event.preventDefault();
    try {
      onSubmit(await read(event.target));
    } catch (error) {
      setError(error);
    }
  }

  return html`<form class="stack" onSubmit=${submit}>
    ${children}
    <${ErrorNotice} error=${error} />
    <div class="dialog-actions">
      <${Button} onClick=${onClose}>Cancel<//>
      <${Button} type="submit" kind="primary">Preview<//>
    </div>
  </form>`;
}

function TargetFields({ subscriptions }) {
  const [to, setTo] = useState("");
  const handlers = subscriptions.filter(({ name }) => name === to).flatMap(handlersOf);

  return html`
    <label class="field">
      Subscription for dead letters that name none, or one that no longer exists
      <select name="to" onChange=${(event) => setTo(event.target.value)}>
        <option value="">Leave them out</option>
        ${subscriptions.map(({ name }) => html`<option value=${name}>${name}</option>`)}
      </select>
    </label>
    ${handlers.length === 1 && html`<input type="hidden" name="handler" value=${handlers[0]} />`}
    ${
      handlers.length > 1 &&
      html`<div key=${to} class="stack tight" role="group" aria-labelledby="to-handlers">
        <p id="to-handlers">Handlers that haven't handled them yet</p>
        ${handlers.map(
          (name) =>
            html`<label><input type="checkbox" name="handler" value=${name} /> ${name}</label>`,
        )}
      </div>`
    }
  `;
}

function BodyField({ original, draft }) {
  const [text, setText] = useState(draft.current);
  draft.current = text;

  // Ask for a file if the body can't be edited exactly. A text area would change every carriage
  // return, even in lines that nobody edits.
  if (original == null || original.length > MAX_EDITED_LENGTH || original.includes("\r")) {
    return html`
      <p>
        This body is binary, is large, or has carriage returns, so the page can't edit it exactly.
        Download it, correct it, and choose the file.
      </p>
      <label class="field">Corrected body<input name="body" type="file" required /></label>
    `;
  }

  const isBroken = isJson(original) && !isJson(text);
  return html`
    <label class="field" for="corrected-body">Corrected body</label>
    <textarea
      id="corrected-body"
      name="body"
      rows="10"
      spellcheck=${false}
      value=${text}
      onInput=${(event) => setText(event.target.value)}
    />
    ${
      text !== original &&
      html`<div><${Button} kind="small" onClick=${() => setText(original)}>Restore the original<//></div>`
    }
    <p class="note" role="status">
      ${isBroken ? "The original was valid JSON, but this isn't." : "The headers stay the same."}
    </p>
  `;
}

async function readBody(field) {
  if (!field.files) return utf8(field.value);

  const [file] = field.files;
  if (file.size > MAX_FILE_BYTES) {
    throw new Error(`the file is larger than ${size(MAX_FILE_BYTES)}`);
  }
  return new Uint8Array(await file.arrayBuffer());
}

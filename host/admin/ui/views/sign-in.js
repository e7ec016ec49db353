// What the page shows until it has a token that works.

import { useState } from "preact/hooks";
import { request } from "../lib/api.js";
import { html } from "../lib/html.js";
import { signIn, signOut } from "../lib/session.js";
import { Button, Command, ErrorNotice, useTitle } from "../parts/basics.js";

const TOKEN_REFUSED = "The host doesn't accept this token.";

export function SignIn({ reason }) {
  const [state, setState] = useState({});
  const problem = state.problem ?? reason;

  async function submit(event) {
    event.preventDefault();
    const token = event.target.elements.token.value.trim();

    // The browser would refuse to send other characters, which looks like a lost connection.
    if (!/^[ -~]+$/.test(token)) return setState({ problem: TOKEN_REFUSED });

    setState({ isBusy: true });
    try {
      await request("GET", "v1/caller", { token });
      signIn(token);
    } catch (error) {
      setState({ problem: error.status === 401 ? TOKEN_REFUSED : error.message });
    }
  }

  return html`<${Panel} title="Sign in">
    <${ErrorNotice} error=${problem && { message: problem }} />
    <p>Run this command to sign in:</p>
    <${Command} text="pumphouse ui" />
    <form onSubmit=${submit}>
      <p>Or paste a token. Only this tab keeps it.</p>
      <label class="field">
        Token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <${Button} type="submit" kind="primary" isDisabled=${state.isBusy}>Sign in<//>
    </form>
  <//>`;
}

export function Connecting({ error }) {
  return html`<${Panel} title="Connecting…" kind=${error ? "" : "loading"}>
    ${
      error &&
      html`<${ErrorNotice} error=${error} />
      <p>The page keeps trying.</p>
      <${Button} onClick=${() => signOut()}>Sign out<//>`
    }
  <//>`;
}

function Panel({ title, kind = "", children }) {
  useTitle(title);

  return html`<main class="panel ${kind}">
    <span class="brand"><img src="ui/icon.svg" alt="" width="28" height="28" />Pumphouse</span>
    <div class="card">
      <h1 tabindex="-1">${title}</h1>
      ${children}
    </div>
  </main>`;
}

// The root of the page: signs in, and shows the view that the address selects.

import { render } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { request } from "./lib/api.js";
import { focusHeading, keepFocus } from "./lib/focus.js";
import { duration, number } from "./lib/format.js";
import { html } from "./lib/html.js";
import { hasPlans } from "./lib/plans.js";
import { SLOW_MS, useClock, usePoll } from "./lib/poll.js";
import { links, takeCode, useRoute } from "./lib/router.js";
import { Caller, currentToken, signIn, signOut, useSession } from "./lib/session.js";
import { Button, ErrorNotice, Notice, PageHeader, Text } from "./parts/basics.js";
import { DeadLetters } from "./views/dead-letters.js";
import { Handler } from "./views/handler.js";
import { Handlers } from "./views/handlers.js";
import { Overview } from "./views/overview.js";
import { Connecting, SignIn } from "./views/sign-in.js";
import { Tenant } from "./views/tenant.js";
import { Tenants } from "./views/tenants.js";

const CODE_REFUSED = "This link has expired or was already used. Run the command again.";

function App() {
  const { token, reason } = useSession();
  const isRedeeming = useSignInCode();

  if (isRedeeming) return html`<${Connecting} />`;
  // A new token changes the `key`, so Preact discards all data that the previous token loaded.
  return token ? html`<${Session} key=${token} />` : html`<${SignIn} reason=${reason} />`;
}

/** Exchanges the code in the address for a token. Returns whether that is in progress. */
function useSignInCode() {
  const [code, setCode] = useState(takeCode);

  useLayoutEffect(() => {
    addEventListener("hashchange", () => {
      const code = takeCode();
      if (code !== null) setCode(code);
    });
  }, []);

  useLayoutEffect(() => {
    if (code === null) return;

    const describe = (error) =>
      error.status === 401 ? CODE_REFUSED : `Can't sign in: ${error.message}`;
    request("POST", "v1/sign-in", { body: { code }, token: null })
      .then(
        ({ token }) => signIn(token),
        (error) => {
          // Show the error only if nobody is signed in. Any website can open a link with a bad
          // code, and that must not end a session.
          if (!currentToken()) signOut(describe(error));
        },
      )
      .finally(() => setCode(null));
  }, [code]);

  return code !== null;
}

function Session() {
  const caller = usePoll("v1/caller", { intervalMs: null });
  const status = usePoll("status");
  const summary = usePoll("v1/dead-letters/summary", { intervalMs: SLOW_MS });
  const route = useRoute();
  const isReady = Boolean(caller.data && status.data);
  useFocusOnNavigation(route.path);

  if (!isReady) return html`<${Connecting} error=${caller.error ?? status.error} />`;

  return html`<${Caller.Provider} value=${caller.data}>
    <${Header}
      caller=${caller.data}
      section=${route.segments[0]}
      total=${summary.data?.total}
      hasTenants=${hasPlans(status.data)}
    />
    <main class=${status.error ? "stale" : ""}>
      ${status.error && html`<${ConnectionBanner} status=${status} />`}
      <${View} key=${route.path} route=${route} status=${status} summary=${summary} />
    </main>
  <//>`;
}

/** Resets scrolling and focus for a new view. Browsers do that only when they load a page. */
function useFocusOnNavigation(path) {
  const previous = useRef(path);

  useEffect(() => {
    if (previous.current === path) return;

    previous.current = path;
    scrollTo(0, 0);
    focusHeading();
  }, [path]);
}

function Header({ caller, section, total, hasTenants }) {
  const current = (name) => (section === name ? "page" : undefined);
  const skip = (event) => {
    event.preventDefault();
    focusHeading();
  };

  return html`<header>
    <a class="skip button" href=${location.hash || links.overview} onClick=${skip}>
      Skip to content
    </a>
    <span class="brand"><img src="ui/icon.svg" alt="" width="22" height="22" />Pumphouse</span>
    <nav aria-label="Main">
      <a href=${links.overview} aria-current=${current(undefined)}>Overview</a>
      <a href=${links.groups()} aria-current=${current("dead-letters")}>
        Dead letters ${total > 0 && html`<span class="counter">${number(total)}</span>`}
      </a>
      <a href=${links.handlers} aria-current=${current("handlers")}>Handlers</a>
      ${hasTenants && html`<a href=${links.tenants()} aria-current=${current("tenants")}>Tenants</a>`}
    </nav>
    <span class="caller"><${Text} value=${caller.name} />${caller.tenant && ` · ${caller.role}`}</span>
    <${Button} kind="quiet small" onClick=${() => signOut()}>Sign out<//>
  </header>`;
}

function ConnectionBanner({ status: { error, updatedAt } }) {
  useClock();
  const age = duration((Date.now() - updatedAt) / 1_000);

  // The age is outside the alert, or a screen reader would announce every second.
  return html`<div class="banner">
    <${Notice} level="warning">
      <span role="alert">
        <strong>Connection lost:</strong> <${Text} value=${error.message} />.
      </span>
      ${` The data is ${age} old. The page keeps trying.`}
    <//>
  </div>`;
}

function View({ route, status, summary }) {
  const [error] = useErrorBoundary((error) => console.error(error));
  const [section, ...rest] = route.segments;

  if (error) {
    return html`<${PageHeader} title="This view has failed" />
      <${ErrorNotice}
        error=${error}
        title="Reload the page, or use the commands. The error was"
      />`;
  }

  if (!section) return html`<${Overview} status=${status} summary=${summary} />`;
  if (section === "dead-letters" && rest.length <= 1) {
    return html`<${DeadLetters} page=${rest[0]} query=${route.query} status=${status.data} />`;
  }
  if (section === "handlers" && rest.length === 0) {
    return html`<${Handlers} status=${status.data} />`;
  }
  if (section === "handlers") {
    return html`<${Handler} name=${rest.join("/")} status=${status.data} />`;
  }
  if (section === "tenants" && rest.length === 0) return html`<${Tenants} query=${route.query} />`;
  if (section === "tenants" && rest.length === 1) return html`<${Tenant} name=${rest[0]} />`;

  return html`<${PageHeader} title="Page not found" />
    <p><a href=${links.overview}>Go to the overview</a></p>`;
}

keepFocus();
render(html`<${App} />`, document.getElementById("app"));

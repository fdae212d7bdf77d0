/** @jsxImportSource preact */

import { render } from "preact";
import { credentials } from "./client/api.ts";
import { cluster, loadClusterFacts } from "./client/cluster.ts";
import { discover } from "./client/discover.ts";
import { onStorage, session, signInWithToken, signOut, startSession } from "./client/session.ts";
import { useSharedState } from "./client/shared.ts";
import { Frame, startInReadableNamespace, startLink } from "./frame.tsx";
import { KindsProvider } from "./kinds-provider.tsx";
import { clusterTitle } from "./model/cluster-title.ts";
import type { Kind } from "./model/kind.ts";
import { SignIn } from "./sign-in.tsx";
import { drafts, terminals } from "./ui/open-work.ts";

let kinds: readonly Kind[] = [];

async function loadTitle(): Promise<void> {
  await loadClusterFacts();
  document.title = `${clusterTitle(cluster.name)} · kubun`;
}

async function prepare(user: string): Promise<void> {
  // The server may have been down when the page was loaded.
  if (session.value) await loadTitle();
  kinds = await discover();
  await startInReadableNamespace(user, kinds);
}

/**
 * Removes a sign-in code of `kubun console` from the address bar and the tab's history, and returns
 * it.
 */
function consumeSignInCode(): string | undefined {
  const code = /^#code=([\w-]+)/.exec(location.hash)?.[1];
  if (code || !location.hash) history.replaceState(null, "", startLink());
  return code;
}

function confirmAndSignOut(): void {
  if (drafts.value.size === 0 || confirm("Discard your unsaved edits and sign out?"))
    void signOut();
}

function App() {
  const state = useSharedState(session);
  if (!state) return null;
  if (!("user" in state))
    return <SignIn onSignIn={(token) => signInWithToken(token, prepare)} {...state} />;
  return (
    <KindsProvider initialKinds={kinds}>
      <Frame>
        <span class="user" title={state.user}>
          {state.user.replace(/^system:serviceaccount:/, "")}
        </span>
        {credentials.token && (
          <button type="button" class="leave" onClick={confirmAndSignOut}>
            Sign out
          </button>
        )}
      </Frame>
    </KindsProvider>
  );
}

let isSignedIn = false;
session.subscribe((state) => {
  const hasEnded = isSignedIn;
  isSignedIn = state !== undefined && "user" in state;
  if (!hasEnded) return;
  drafts.set(new Map());
  for (const { close } of terminals.value.values()) close?.();
  // The route and the title name what the user was looking at, and a terminal's route opens one.
  history.replaceState(null, "", "#/");
  document.title = `${clusterTitle(cluster.name)} · kubun`;
});
addEventListener("storage", onStorage);
// A page that returns from the browser's cache has missed those events.
addEventListener("pageshow", onStorage);
addEventListener("beforeunload", (event) => drafts.value.size > 0 && event.preventDefault());
// A new link that is pasted into an open tab changes only the fragment.
addEventListener("hashchange", () => location.hash.startsWith("#code=") && location.reload());

const root = document.querySelector("#app")!;
root.replaceChildren();
render(<App />, root);
const code = consumeSignInCode();
void loadTitle().then(() => startSession(prepare, code));

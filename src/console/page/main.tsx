/** @jsxImportSource preact */

import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { NO_SESSION } from "../protocol.ts";
import {
  type ApiError,
  redeemSignInCode,
  sendJson,
  signOut,
  token,
  UNAUTHORIZED,
} from "./client/api.ts";
import { cluster, loadClusterFacts } from "./client/cluster.ts";
import { discover } from "./client/discover.ts";
import { Frame, startInReadableNamespace, startLink } from "./frame.tsx";
import { KindsProvider } from "./kinds-provider.tsx";
import { clusterTitle } from "./model/cluster-title.ts";
import type { Kind } from "./model/kind.ts";
import { SignIn, type SignInProps } from "./sign-in.tsx";
import { drafts, terminals } from "./ui/open-work.ts";

interface Session {
  user: string;
  kinds: readonly Kind[];
}

async function loadSession(): Promise<Session> {
  const review = { apiVersion: "authentication.k8s.io/v1", kind: "SelfSubjectReview" };
  const { status } = await sendJson<{ status: { userInfo: { username: string } } }>(
    "POST",
    "/apis/authentication.k8s.io/v1/selfsubjectreviews",
    review,
  );
  const session = { user: status.userInfo.username, kinds: await discover() };
  await startInReadableNamespace(session.user, session.kinds);
  return session;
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

function SignedIn({
  session: { user, kinds },
  onSignOut,
}: {
  session: Session;
  onSignOut(): void;
}) {
  return (
    <KindsProvider initialKinds={kinds}>
      <Frame>
        <span class="user" title={user}>
          {user.replace(/^system:serviceaccount:/, "")}
        </span>
        {token.get() && (
          <button type="button" class="leave" onClick={onSignOut}>
            Sign out
          </button>
        )}
      </Frame>
    </KindsProvider>
  );
}

/** Why the user must sign in. */
function signInReason(
  { code, reason, message }: ApiError,
  hadToken: boolean,
): Omit<SignInProps, "onSignIn"> {
  if (reason === NO_SESSION)
    return { isLocal: true, problem: hadToken ? "The session has expired." : undefined };
  if (!hadToken && (code === 401 || code === 403)) return {};
  return { problem: code === 401 ? "The token is not valid, or has expired." : message };
}

function App() {
  const [state, setState] = useState<Session | Omit<SignInProps, "onSignIn">>();
  const isSignedIn = state !== undefined && "user" in state;

  const signIn = async (enteredToken?: string) => {
    if (enteredToken !== undefined) token.set(enteredToken);
    const code = consumeSignInCode();
    await loadClusterFacts();
    document.title = `${clusterTitle(cluster.name)} · kubun`;
    // An already used link is not an error while its session is still valid.
    const linkProblem =
      code && (await redeemSignInCode(code).catch((error: ApiError) => error.message));
    try {
      setState(await loadSession());
    } catch (error) {
      const reason = signInReason(error as ApiError, token.get() !== null);
      if ((error as ApiError).code === 401) token.clear();
      setState({ ...reason, problem: linkProblem || reason.problem });
    }
  };

  useEffect(() => {
    void signIn();
    // A new link that is pasted into an open tab changes only the fragment.
    addEventListener("hashchange", () => location.hash.startsWith("#code=") && location.reload());
  }, []);
  useEffect(() => {
    const check = () => void signIn();
    if (isSignedIn) addEventListener(UNAUTHORIZED, check, { once: true });
    return () => removeEventListener(UNAUTHORIZED, check);
  }, [state]);

  const confirmAndSignOut = async () => {
    if (drafts.value.size > 0 && !confirm("Discard your unsaved edits and sign out?")) return;
    drafts.set(new Map());
    for (const { close } of terminals.value.values()) close?.();
    await signOut();
    await signIn();
  };

  if (!state) return null;
  return "user" in state ? (
    <SignedIn session={state} onSignOut={confirmAndSignOut} />
  ) : (
    <SignIn onSignIn={signIn} {...state} />
  );
}

addEventListener("beforeunload", (event) => drafts.value.size > 0 && event.preventDefault());

const root = document.querySelector("#app")!;
root.replaceChildren();
render(<App />, root);

// Who is signed in. A page serves at most one session: the next one loads the page again, so that no
// cache or request of one user reaches another.
import { NO_SESSION, SESSION_PATH } from "../../protocol.ts";
import {
  type ApiError,
  credentials,
  isOutage,
  lastRejection,
  pause,
  request,
  sendJson,
} from "./api.ts";
import { SharedState } from "./shared.ts";

/** A token that the user entered is kept until the tab closes. */
const TOKEN_KEY = "kubun-token";
/** The user's last sign-out before this tab, or the one that it is a copy of, signed in. */
const SINCE_KEY = "kubun-since";
/** All tabs share a session of `kubun console`: it is worthless once that command has exited. */
const SESSION_KEY = "kubun-session";
/** Precedes the token of a session that `kubun console` has yet to end. */
const ENDING_PREFIX = "kubun-ending ";
/** When a user last signed out. A tab that was closed or asleep then finds it here. */
const signOutKey = (user: string): string => `kubun-signed-out ${user}`;

/** Milliseconds. A terminal alone sends no request that would reveal a revoked token. */
const CHECK_PERIOD = 10_000;
const RETRY_DELAY = 1000;

export interface SignedOut {
  problem?: string | undefined;
  /** The page is served by `kubun console`, which accepts only its own links. */
  isLocal?: boolean;
  /** The server is down, so signing in would not help. */
  isWaiting?: boolean;
}

/** Undefined until the server has answered. */
export const session = new SharedState<{ user: string } | SignedOut | undefined>(undefined);

const currentUser = (): string | undefined =>
  session.value && "user" in session.value ? session.value.user : undefined;

let hasServedSession = false;

async function whoAmI(): Promise<string> {
  const { status } = await sendJson<{ status: { userInfo: { username: string } } }>(
    "POST",
    "/apis/authentication.k8s.io/v1/selfsubjectreviews",
    { apiVersion: "authentication.k8s.io/v1", kind: "SelfSubjectReview" },
  );
  return status.userInfo.username;
}

const lastSignOutOf = (user: string): string => localStorage.getItem(signOutKey(user)) ?? "";

const hasSignedOut = (user: string): boolean =>
  credentials.token !== null &&
  !credentials.isLocal &&
  lastSignOutOf(user) !== sessionStorage.getItem(SINCE_KEY);

/** Ends sessions of `kubun console`, with their port forwards, and tries until that succeeds. */
async function revokeEnded(onFailure: () => void): Promise<void> {
  for (const key of Object.keys(localStorage).filter((key) => key.startsWith(ENDING_PREFIX))) {
    const revoke = () =>
      request(SESSION_PATH, { method: "DELETE", bearer: key.slice(ENDING_PREFIX.length) });
    while (await revoke().then(() => false, isOutage)) {
      onFailure();
      await pause(RETRY_DELAY);
    }
    localStorage.removeItem(key);
  }
}

/** Forgets the credentials and the tab's state, and shows the sign-in page. */
async function end(why: SignedOut = {}): Promise<void> {
  const { token, isLocal } = credentials;
  if (isLocal) localStorage.setItem(ENDING_PREFIX + token, "");
  if (isLocal && localStorage.getItem(SESSION_KEY) === token) localStorage.removeItem(SESSION_KEY);
  sessionStorage.clear();
  Object.assign(credentials, { token: null, isLocal: false });
  const state = { isLocal, ...why };
  session.set(state);
  const problem =
    "The session has not ended yet, because kubun console does not respond. Trying again. Stopping that command also ends it.";
  await revokeEnded(() => session.set({ ...state, problem }));
  if (!currentUser()) session.set(state);
}

/** Why the server has refused the credentials. */
function refusalOf({ code, reason, message }: ApiError): SignedOut {
  const hadToken = credentials.token !== null;
  if (reason === NO_SESSION)
    return { isLocal: true, problem: hadToken ? "The session has expired." : undefined };
  if (!hadToken && (code === 401 || code === 403)) return {};
  return { problem: code === 401 ? "The token is not valid, or has expired." : message };
}

/** Ends the session if the server no longer takes the credentials for the same user. */
async function verify(): Promise<void> {
  const user = currentUser();
  if (!user) return;
  const why = await whoAmI().then(
    (now) => now !== user && { problem: `You are no longer signed in as ${user}.` },
    (error: ApiError) => error.code === 401 && refusalOf(error),
  );
  if (why && currentUser()) await end(why);
}

/** Follows what another tab has done. */
export function onStorage(): void {
  const user = currentUser();
  const shared = localStorage.getItem(SESSION_KEY);
  const isReplaced = credentials.isLocal && shared !== credentials.token;
  if (user && (isReplaced || hasSignedOut(user))) void end();
  // The link of a new session was opened.
  if (shared && session.value && !credentials.token) location.reload();
}

/** Exchanges a sign-in code of `kubun console` for a session. */
async function redeem(code: string): Promise<void> {
  const response = await request(SESSION_PATH, { method: "POST", bearer: code });
  const { token } = (await response.json()) as { token: string };
  const earlier = localStorage.getItem(SESSION_KEY);
  // No tab could sign out of that session any more, or see its port forwards.
  if (earlier) localStorage.setItem(ENDING_PREFIX + earlier, "");
  localStorage.setItem(SESSION_KEY, token);
}

async function keepVerifying(): Promise<void> {
  while (currentUser()) {
    const rejected = Promise.withResolvers<void>();
    const unsubscribe = lastRejection.subscribe(() => rejected.resolve());
    await Promise.race([rejected.promise, pause(CHECK_PERIOD)]);
    unsubscribe();
    await verify();
  }
}

/** Loads what the first view needs. */
type Prepare = (user: string) => Promise<void>;

/**
 * Signs in with the stored credentials, and waits for a server that is down.
 * @param code from a link of `kubun console`
 */
export async function startSession(prepare: Prepare, code?: string): Promise<void> {
  // An already used link is not an error while its session is still valid.
  const linkProblem = code && (await redeem(code).catch(({ message }: ApiError) => message));
  for (;;) {
    const shared = localStorage.getItem(SESSION_KEY);
    credentials.token = shared ?? sessionStorage.getItem(TOKEN_KEY);
    credentials.isLocal = shared !== null;
    try {
      const user = await whoAmI();
      sessionStorage.setItem(SINCE_KEY, sessionStorage.getItem(SINCE_KEY) ?? lastSignOutOf(user));
      if (hasSignedOut(user)) return await end();
      await prepare(user);
      hasServedSession = true;
      session.set({ user });
      onStorage();
      void keepVerifying();
      return await revokeEnded(() => {});
    } catch (caught) {
      const error = caught as ApiError;
      const why = refusalOf(error);
      if (error.code === 401 || error.code === 403)
        return end({ ...why, problem: linkProblem || why.problem });
      session.set({
        problem: `${error.message.replace(/\.?$/, ".")} Trying again.`,
        isWaiting: true,
      });
      await pause(RETRY_DELAY);
    }
  }
}

export async function signInWithToken(token: string, prepare: Prepare): Promise<void> {
  sessionStorage.setItem(TOKEN_KEY, token);
  if (hasServedSession) location.reload();
  else await startSession(prepare);
}

/** Ends the session in every tab. */
export function signOut(): Promise<void> {
  if (!credentials.isLocal) localStorage.setItem(signOutKey(currentUser()!), String(Date.now()));
  return end();
}

// One tab's session. Another tab is only what it writes to the shared storage.
import { afterEach, beforeEach, expect, jest, mock, spyOn, test } from "bun:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { NO_SESSION, SESSION_PATH } from "../../protocol.ts";
import { memoryStorage } from "../../testing/page-client.ts";
import { backend } from "../model/backend.ts";
import { ApiError, credentials, request } from "./api.ts";
import { onStorage, session, signInWithToken, signOut, startSession } from "./session.ts";

/** The API server, or `kubun console` in front of it. */
class Server {
  isLocal = false;
  /** By their tokens. That of a client certificate has "". */
  readonly users = new Map([
    ["ann-token", "ann"],
    ["bob-token", "bob"],
  ]);
  readonly codes = new Set(["first", "second"]);
  /** The status of every response. */
  failure: number | undefined;
  readonly requests: string[] = [];

  respond(path: string, { method, headers }: RequestInit): Response {
    const token = new Headers(headers).get("authorization")?.replace("Bearer ", "") ?? "";
    const refuse = (status: number, message: string) => {
      const reason = this.isLocal && status === 401 ? NO_SESSION : undefined;
      return Response.json({ message, reason }, { status });
    };
    this.requests.push(`${method} ${token}`);
    if (this.failure) return refuse(this.failure, `Error ${this.failure}`);
    if (path !== SESSION_PATH) {
      const userInfo = { username: this.users.get(token) };
      return userInfo.username ? Response.json({ status: { userInfo } }) : refuse(401, "No");
    }
    if (method === "DELETE") return Response.json({ isDeleted: this.users.delete(token) });
    if (!this.codes.delete(token)) return refuse(401, "The link was used.");
    this.users.set(`${token}-session`, "admin");
    return Response.json({ token: `${token}-session` });
  }
}

let server: Server;
const reload = mock();
const prepare = mock(async (_user: string) => {});

async function pass(seconds: number): Promise<void> {
  await nextTurn();
  jest.advanceTimersByTime(seconds * 1000);
  await nextTurn();
}

/** Drops what the page has in memory. The storage stays. */
async function leavePage(): Promise<void> {
  session.set(undefined);
  Object.assign(credentials, { token: null, isLocal: false });
  await pass(10);
}

beforeEach(() => {
  jest.useFakeTimers();
  server = new Server();
  spyOn(backend, "fetch").mockImplementation(async (path, init) => server.respond(path, init));
  Object.assign(globalThis, {
    localStorage: memoryStorage(),
    sessionStorage: memoryStorage(),
    location: { reload },
  });
  reload.mockClear();
  prepare.mockReset();
  prepare.mockImplementation(async () => {});
});
afterEach(async () => {
  await leavePage();
  jest.useRealTimers();
  jest.restoreAllMocks();
  for (const name of ["localStorage", "sessionStorage", "location"])
    Reflect.deleteProperty(globalThis, name);
});

function openWithToken(token: string): Promise<void> {
  sessionStorage.setItem("kubun-token", token);
  return startSession(prepare);
}

function openLink(code?: string): Promise<void> {
  server.isLocal = true;
  return startSession(prepare, code);
}

const SIGNED_OUT = { isLocal: false };
const INVALID = { isLocal: false, problem: "The token is not valid, or has expired." };
const stored = (): string => JSON.stringify([localStorage, sessionStorage]);

// The module remembers that it has served a session, so this test comes first.
test("a page serves one session, and is loaded again for the next user", async () => {
  await signInWithToken("wrong", prepare);
  expect(session.value).toEqual(INVALID);
  expect(stored()).not.toContain("wrong");
  await signInWithToken("ann-token", prepare);
  expect(session.value).toEqual({ user: "ann" });
  await signOut();
  expect(reload).not.toHaveBeenCalled();

  await signInWithToken("bob-token", prepare);
  expect([session.value, reload.mock.calls.length]).toEqual([SIGNED_OUT, 1]);
  expect(prepare.mock.calls).toEqual([["ann"]]);
  await startSession(prepare);
  expect(session.value).toEqual({ user: "bob" });
});

test.each([
  [401, "", SIGNED_OUT],
  [403, "", SIGNED_OUT],
  [401, "ann-token", INVALID],
  [403, "ann-token", { isLocal: false, problem: "Error 403" }],
])("a %d for the token %p leads to the sign-in page", async (status, token, state) => {
  server.failure = status;
  await (token ? openWithToken(token) : startSession(prepare));
  expect([session.value, credentials.token]).toEqual([state, null]);
});

test("a page waits for a server that is down, and keeps its token", async () => {
  server.failure = 503;
  void openWithToken("ann-token");
  await pass(0);
  expect(session.value).toEqual({ problem: "Error 503. Trying again.", isWaiting: true });
  expect(server.requests).toHaveLength(1);
  server.failure = undefined;
  prepare.mockRejectedValueOnce(new ApiError(0, "Cannot reach the server."));
  await pass(1);
  expect(session.value).toMatchObject({ problem: "Cannot reach the server. Trying again." });
  await pass(1);
  expect(session.value).toEqual({ user: "ann" });
});

test("Sign out forgets a token, and sends nothing more", async () => {
  await openWithToken("ann-token");
  await pass(0);
  server.requests.length = 0;
  await signOut();
  await pass(10);
  expect([session.value, credentials.token, server.requests]).toEqual([SIGNED_OUT, null, []]);
  expect(stored()).not.toContain("ann-token");
});

/** Signs ann out in a copy of this tab, and returns to this one as it was. */
async function signOutInCopy(): Promise<void> {
  const [own, state, before] = [{ ...sessionStorage }, session.value, { ...credentials }];
  session.set({ user: "ann" });
  await signOut();
  Object.assign(sessionStorage, own);
  Object.assign(credentials, before);
  session.set(state);
}

test.each([
  ["ann-token", SIGNED_OUT],
  ["bob-token", { user: "bob" }],
  ["", { user: "ann" }],
])("after ann signs out in another tab, that with the token %p has %j", async (token, state) => {
  server.users.set("", "ann");
  await (token ? openWithToken(token) : startSession(prepare));
  await signOutInCopy();
  onStorage();
  expect(session.value).toEqual(state);
  expect(reload).not.toHaveBeenCalled();
});

test("a tab that was away during Sign out loads nothing, until the token is entered again", async () => {
  await openWithToken("ann-token");
  await signOutInCopy();
  await leavePage();
  prepare.mockClear();
  await startSession(prepare);
  expect([session.value, prepare.mock.calls]).toEqual([SIGNED_OUT, []]);
  await openWithToken("ann-token");
  expect(session.value).toEqual({ user: "ann" });
});

test("a Sign out while the first view loads is not missed", async () => {
  prepare.mockImplementation(signOutInCopy);
  await openWithToken("ann-token");
  expect(session.value).toEqual(SIGNED_OUT);
});

test.each([
  [undefined, INVALID],
  ["bob", { isLocal: false, problem: "You are no longer signed in as ann." }],
])("an idle tab notices that its token now belongs to %p", async (user, state) => {
  await openWithToken("ann-token");
  await pass(10);
  expect([session.value, server.requests.length]).toEqual([{ user: "ann" }, 2]);
  server.users.set("ann-token", user ?? "");
  await pass(10);
  expect(session.value).toEqual(state);
  expect(stored()).not.toContain("ann-token");
});

test("a rejected request ends the session at once", async () => {
  await openWithToken("ann-token");
  server.users.clear();
  await request("/api").catch(() => {});
  await pass(0);
  expect(session.value).toEqual(INVALID);
});

test.each([403, 500, 503])("a check that gets a %d does not end the session", async (status) => {
  await openWithToken("ann-token");
  server.failure = status;
  await pass(10);
  expect([session.value, server.requests.length]).toEqual([{ user: "ann" }, 2]);
});

test("a check that Sign out overtakes reports no problem", async () => {
  await openWithToken("ann-token");
  const response = Promise.withResolvers<Response>();
  spyOn(backend, "fetch").mockReturnValueOnce(response.promise);
  await pass(10);
  await signOut();
  response.resolve(Response.json({ status: { userInfo: { username: "system:anonymous" } } }));
  await pass(0);
  expect(session.value).toEqual(SIGNED_OUT);
});

test("a link's session serves every tab, also one that opens the used link", async () => {
  await openLink("first");
  expect(server.requests).toEqual(["POST first", "POST first-session"]);
  for (const code of [undefined, "first"]) {
    await leavePage();
    sessionStorage.clear();
    sessionStorage.setItem("kubun-token", "ann-token");
    await openLink(code);
    expect(session.value).toEqual({ user: "admin" });
    expect(credentials).toEqual({ token: "first-session", isLocal: true });
  }
  expect(reload).not.toHaveBeenCalled();
});

test.each([
  [undefined, undefined],
  ["used", "The link was used."],
])("without a session, the link %p leads to the problem %p", async (code, problem) => {
  await openLink(code);
  expect(session.value).toEqual({ isLocal: true, problem });
});

test("an expired session of kubun console is forgotten", async () => {
  await openLink("first");
  server.users.clear();
  await pass(10);
  expect(session.value).toEqual({ isLocal: true, problem: "The session has expired." });
  expect(stored()).not.toContain("first-session");
});

test("a new link ends the session before it", async () => {
  await openLink("first");
  await leavePage();
  await openLink("second");
  expect([...server.users.keys()]).toEqual(["ann-token", "bob-token", "second-session"]);
  expect(stored()).not.toContain("first-session");
});

test("Sign out ends a session of kubun console, and keeps trying while that is down", async () => {
  await openLink("first");
  server.failure = 502;
  void signOut();
  expect([session.value, credentials.token]).toEqual([{ isLocal: true }, null]);
  await pass(1);
  expect(session.value).toEqual({ isLocal: true, problem: expect.stringContaining("not ended") });
  server.failure = undefined;
  await pass(1);
  expect([session.value, server.users.has("first-session")]).toEqual([{ isLocal: true }, false]);
  expect(stored()).toBe("[{},{}]");
});

test.each([
  ["signs out", null, 0],
  ["opens a new link", "second-session", 1],
])("when another tab %s, this one leaves its session", async (_, shared, reloads) => {
  await openLink("first");
  if (shared) localStorage.setItem("kubun-session", shared);
  else localStorage.removeItem("kubun-session");
  onStorage();
  await pass(0);
  expect([session.value, localStorage.getItem("kubun-session")]).toEqual([
    { isLocal: true },
    shared,
  ]);
  expect(reload).toHaveBeenCalledTimes(reloads);
});

test("a new link reloads a tab at the sign-in page, but not one that is still loading", async () => {
  localStorage.setItem("kubun-session", "first-session");
  onStorage();
  expect(reload).not.toHaveBeenCalled();
  session.set({ isLocal: true });
  onStorage();
  expect(reload).toHaveBeenCalledTimes(1);
});

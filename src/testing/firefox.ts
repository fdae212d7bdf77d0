// Opens a page in headless Firefox, and evaluates expressions in it over WebDriver BiDi.
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "./until.ts";

export const FIREFOX = "firefox-esr";

export interface FirefoxPage extends AsyncDisposable {
  /** Waits until the expression is truthy. */
  until(expression: string): Promise<void>;
}

interface Reply {
  id: number;
  message?: string;
  result?: { contexts?: { context: string }[]; result?: { value?: unknown } };
}

/**
 * Firefox's own connections, such as update checks, go to a closed port. Loopback is never proxied.
 */
const PREFERENCES = `user_pref("network.proxy.type", 1);
user_pref("network.proxy.http", "127.0.0.1");
user_pref("network.proxy.http_port", 1);
user_pref("network.proxy.ssl", "127.0.0.1");
user_pref("network.proxy.ssl_port", 1);
user_pref("network.proxy.failover_direct", false);
user_pref("app.update.disabledForTesting", true);`;

export async function openFirefox(url: string): Promise<FirefoxPage> {
  await using cleanUp = new AsyncDisposableStack();
  const profile = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-firefox-")), (dir) =>
    rmSync(dir, { recursive: true, force: true }),
  );
  writeFileSync(join(profile, "user.js"), PREFERENCES);
  const command = [
    FIREFOX,
    "--headless",
    "--no-remote",
    "--profile",
    profile,
    "--remote-debugging-port=0",
  ];
  const browser = Bun.spawn(command, {
    env: { PATH: process.env.PATH, HOME: profile },
    stdio: ["ignore", "ignore", "ignore"],
  });
  cleanUp.defer(async () => {
    browser.kill();
    await browser.exited;
  });
  const portFile = join(profile, "WebDriverBiDiServer.json");
  const server = await until(
    "Firefox to listen",
    () => existsSync(portFile) && readFileSync(portFile, "utf8"),
  );
  const socket = new WebSocket(`ws://127.0.0.1:${JSON.parse(server).ws_port}/session`);
  cleanUp.defer(() => socket.close());
  await until("the connection to Firefox", () => socket.readyState === WebSocket.OPEN);

  const pending = new Map<number, (reply: Reply) => void>();
  socket.onmessage = ({ data }) => {
    const reply = JSON.parse(data) as Reply;
    pending.get(reply.id)?.(reply);
  };
  const send = async (method: string, params: object): Promise<NonNullable<Reply["result"]>> => {
    const id = pending.size + 1;
    socket.send(JSON.stringify({ id, method, params }));
    const { result, message } = await new Promise<Reply>((resolve) => pending.set(id, resolve));
    if (!result) throw new Error(`${method}: ${message}`);
    return result;
  };
  await send("session.new", { capabilities: {} });
  const { context } = (await send("browsingContext.getTree", {})).contexts![0]!;
  await send("browsingContext.navigate", { context, url, wait: "complete" });
  const evaluate = async (expression: string): Promise<unknown> =>
    (await send("script.evaluate", { expression, target: { context }, awaitPromise: true })).result
      ?.value;
  const resources = cleanUp.move();
  return {
    async until(expression) {
      await until(expression, () => evaluate(`Boolean(${expression})`), {
        details: () => evaluate("document.body.innerText"),
      });
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

// A page in Chromium, driven over its DevTools protocol.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually, until } from "./until.ts";

export interface BrowserPage extends AsyncDisposable {
  /** Sends a command of the protocol, such as "Page.captureScreenshot". */
  send(method: string, params?: object): Promise<Record<string, unknown>>;
  /** Evaluates an expression in the page and awaits its value. Exceptions are rethrown. */
  evaluate<T>(expression: string): Promise<T>;
  /** Waits until an expression is true in the page. A timeout reports the page's text. */
  until(expression: string): Promise<void>;
  /** Waits until the page shows a text. */
  waitForText(text: string): Promise<void>;
  /** Types into the focused element. */
  type(text: string): Promise<void>;
  /** Presses a key, such as "Enter" or "x". In `modifiers`, 2 is Ctrl. */
  press(key: string, modifiers?: number): Promise<void>;
  /** Opens another tab of the same browser. Disposing it closes only that tab. */
  openTab(url: string): Promise<BrowserPage>;
}

/** The PEM files of a client certificate. */
export interface Certificate {
  cert: string;
  key: string;
}

/** The codes of non-character keys. */
const keyCodes: Readonly<Record<string, number>> = {
  Enter: 13,
  Tab: 9,
  Backspace: 8,
  Escape: 27,
  End: 35,
  ArrowDown: 40,
};

/**
 * Chromium without the browser's own interface, which starts in a tenth of the CPU time. Debian's
 * command for it is a script that does not replace itself, so killing that would leave the browser.
 */
const HEADLESS_SHELL = "/usr/lib/chromium/chromium-headless-shell";

/** The path of the cheapest Chromium that this machine has. */
export const headlessChromium = (): string =>
  existsSync(HEADLESS_SHELL) ? HEADLESS_SHELL : Bun.which("chromium")!;

/** Deletes the directory of a killed browser, whose child processes may still be writing there. */
export const removeProfile = (dir: string): Promise<void> =>
  eventually(() => rmSync(dir, { recursive: true, force: true }));

function mustRun(command: string[]): void {
  const { exitCode, stderr } = Bun.spawnSync(command, { stdout: "ignore", stderr: "pipe" });
  if (exitCode !== 0) throw new Error(`${command.join(" ")}: exit code ${exitCode}\n${stderr}`);
}

/**
 * Installs a client certificate in the home directory `dir`, and returns a command prefix for the
 * browser. Only a machine-wide policy suppresses the certificate prompt, so the prefix mounts a
 * private /etc/chromium.
 */
function withCertificate(dir: string, { cert, key }: Certificate): string[] {
  const [store, file, policies] = [
    join(dir, ".pki/nssdb"),
    join(dir, "client.p12"),
    join(dir, "etc/policies/managed"),
  ];
  mkdirSync(store, { recursive: true });
  mkdirSync(policies, { recursive: true });
  mustRun(["certutil", "-N", "-d", `sql:${store}`, "--empty-password"]);
  mustRun([
    "openssl",
    "pkcs12",
    "-export",
    "-in",
    cert,
    "-inkey",
    key,
    "-out",
    file,
    "-passout",
    "pass:",
    "-name",
    "client",
  ]);
  mustRun(["pk12util", "-i", file, "-d", `sql:${store}`, "-W", ""]);
  const rule = JSON.stringify({ pattern: "*", filter: {} });
  writeFileSync(
    join(policies, "certificate.json"),
    JSON.stringify({ AutoSelectCertificateForUrls: [rule] }),
  );
  return [
    "unshare",
    "--mount",
    "sh",
    "-ec",
    `mount --bind "$0" /etc/chromium; exec "$@"`,
    join(dir, "etc"),
  ];
}

/**
 * Opens a URL in a new browser, which exits when the page is disposed. A client certificate
 * requires root.
 */
export async function openPage(
  url: string,
  flags: readonly string[] = [],
  certificate?: Certificate,
): Promise<BrowserPage> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-chromium-"));
  const quiet = [
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-gpu",
  ];
  const browser = Bun.spawn(
    [
      // The parent-death signal kills the browser if the test process is killed.
      ...["setpriv", "--pdeathsig", "KILL"],
      ...(certificate ? withCertificate(dir, certificate) : []),
      // Only the whole browser reads the policy that chooses a certificate.
      certificate ? Bun.which("chromium")! : headlessChromium(),
      ...["--headless", "--no-sandbox", "--disable-dev-shm-usage", ...quiet, ...flags],
      ...[`--user-data-dir=${dir}`, "--remote-debugging-port=0", url],
    ],
    { stdout: "ignore", stderr: "ignore", env: { ...process.env, HOME: dir, TMPDIR: dir } },
  );
  // Also kill the browser if the test exits without disposing the page.
  const kill = () => browser.kill("SIGKILL");
  process.once("exit", kill);
  const closeBrowser = async () => {
    process.off("exit", kill);
    kill();
    await browser.exited;
    await removeProfile(dir);
  };
  try {
    const file = join(dir, "DevToolsActivePort");
    const port = () => (existsSync(file) ? readFileSync(file, "utf8").split("\n")[0] : undefined);
    const debugPort = await until("Chromium to start", port);
    const address = await until("Chromium to have a page", async () => {
      const targets = (await (await fetch(`http://127.0.0.1:${debugPort}/json`)).json()) as {
        type: string;
        webSocketDebuggerUrl: string;
      }[];
      return targets.find(({ type }) => type === "page")?.webSocketDebuggerUrl;
    });
    const page = await connectTo(address, closeBrowser);
    await untilOpened(page, url);
    return page;
  } catch (error) {
    await closeBrowser();
    throw error;
  }
}

/** Waits for the first document. */
async function untilOpened(page: BrowserPage, url: string): Promise<void> {
  if (url === "about:blank") return;
  await until(`Chromium to open ${url}`, async () => {
    // Evaluation fails while a page is loading.
    const found = await page.evaluate<string>("location.protocol").catch(() => undefined);
    return found !== "about:" && found;
  });
}

interface CdpResponse {
  id?: number;
  error?: { message: string };
  result?: Record<string, unknown>;
}

async function connectTo(address: string, closeBrowser: () => Promise<void>): Promise<BrowserPage> {
  const socket = new WebSocket(address);
  const calls = new Map<
    number,
    { resolve(result: Record<string, unknown>): void; reject(error: Error): void }
  >();
  socket.onmessage = ({ data }) => {
    const { id, error, result = {} } = JSON.parse(String(data)) as CdpResponse;
    const call = id === undefined ? undefined : calls.get(id);
    calls.delete(id!);
    if (error) call?.reject(new Error(error.message));
    else call?.resolve(result);
  };
  socket.onclose = () => {
    for (const call of calls.values()) call.reject(new Error("Chromium has ended"));
  };
  await new Promise((resolve, reject) => {
    socket.onopen = resolve;
    socket.onerror = () => reject(new Error(`no connection to ${address}`));
  });
  let lastId = 0;
  const send = (method: string, params: object = {}) =>
    new Promise<Record<string, unknown>>((resolve, reject) => {
      calls.set(++lastId, { resolve, reject });
      socket.send(JSON.stringify({ id: lastId, method, params }));
    });
  const evaluate = async <T>(expression: string): Promise<T> => {
    const { result, exceptionDetails } = (await send("Runtime.evaluate", {
      expression,
      awaitPromise: true,
      returnByValue: true,
    })) as {
      result: { value: T; description?: string };
      exceptionDetails?: object;
    };
    if (exceptionDetails) throw new Error(result.description);
    return result.value;
  };
  const untilInPage = async (expression: string): Promise<void> => {
    const text = () => evaluate<string>("document.body?.innerText ?? ''");
    // Evaluation fails while a page is loading.
    const holds = () => evaluate<boolean>(`Boolean(${expression})`).catch(() => false);
    await until(expression, holds, { details: async () => `the page says: ${await text()}` });
  };
  return {
    send,
    evaluate,
    until: untilInPage,
    waitForText: (text) => untilInPage(`document.body.innerText.includes(${JSON.stringify(text)})`),
    async type(text) {
      await send("Input.insertText", { text });
    },
    async press(key, modifiers = 0) {
      // Like a user, wait until the typed text has been rendered.
      await evaluate("new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))");
      const text = key === "Enter" ? "\r" : key.length === 1 && !modifiers ? key : undefined;
      await send("Input.dispatchKeyEvent", {
        type: "keyDown",
        key,
        modifiers,
        text,
        windowsVirtualKeyCode: keyCodes[key],
      });
      await send("Input.dispatchKeyEvent", {
        type: "keyUp",
        key,
        modifiers,
        windowsVirtualKeyCode: keyCodes[key],
      });
    },
    async openTab(url) {
      const { targetId } = await send("Target.createTarget", { url });
      return connectTo(
        new URL(String(targetId), address).href,
        async () => void (await send("Target.closeTarget", { targetId })),
      );
    },
    async [Symbol.asyncDispose]() {
      socket.close();
      await closeBrowser();
    },
  };
}

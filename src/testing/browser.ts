// Pages in the machine's own Chromium and Firefox, driven by Playwright.
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type BrowserContext,
  type BrowserContextOptions,
  type BrowserType,
  chromium,
  firefox,
  type LaunchOptions,
  type Page,
} from "playwright-core";
import { DEADLINE, eventually, until } from "./until.ts";

export interface BrowserPage extends Page {
  /** Waits until an expression is true in the page. A timeout reports the page's text. */
  until(expression: string): Promise<void>;
  /** Waits until the page shows a text. */
  waitForText(text: string): Promise<void>;
  /** Opens another tab, with the same cookies. Disposing it closes only that tab. */
  openTab(url: string): Promise<BrowserPage>;
  /** Opens a window that shares nothing with this one, for another user or another screen. */
  openWindow(url: string, options?: BrowserContextOptions): Promise<BrowserPage>;
}

export interface PageOptions extends BrowserContextOptions {
  /** Chromium's flags. */
  args?: string[];
  /** The PEM files of a client certificate, which requires root. */
  certificate?: { cert: string; key: string };
}

export const FIREFOX = "firefox-esr";

/** The options of a page that is used by touch, 390 px wide. */
export const phone = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true };

const desktop = { viewport: { width: 1280, height: 800 }, ignoreHTTPSErrors: true };

/** Chromium without the browser's own interface, which starts in a tenth of the CPU time. */
const HEADLESS_SHELL = "/usr/lib/chromium/chromium-headless-shell";

/** The path of the cheapest Chromium that this machine has. */
export const headlessChromium = (): string =>
  existsSync(HEADLESS_SHELL) ? HEADLESS_SHELL : Bun.which("chromium")!;

/** Opens a URL in a new Chromium, which exits when the page is disposed. */
export function openPage(url: string, options: PageOptions = {}): Promise<BrowserPage> {
  const { args = [], certificate, ...context } = options;
  return launch(chromium, url, context, (home) => ({
    executablePath: certificate ? chromiumWithCertificate(home, certificate) : headlessChromium(),
    args: ["--disable-gpu", ...args],
  }));
}

/** Opens a URL in a new Firefox, which exits when the page is disposed. */
export function openFirefox(url: string): Promise<BrowserPage> {
  return launch(firefox, url, {}, () => ({
    channel: "moz-firefox",
    executablePath: Bun.which(FIREFOX)!,
    // Its own connections, such as update checks, go to a closed port. Loopback is never proxied.
    firefoxUserPrefs: {
      "network.proxy.type": 1,
      "network.proxy.http": "127.0.0.1",
      "network.proxy.http_port": 1,
      "network.proxy.ssl": "127.0.0.1",
      "network.proxy.ssl_port": 1,
      "network.proxy.failover_direct": false,
    },
  }));
}

async function launch(
  type: BrowserType,
  url: string,
  options: BrowserContextOptions,
  launchOptions: (home: string) => LaunchOptions,
): Promise<BrowserPage> {
  await using cleanUp = new AsyncDisposableStack();
  const home = mkdtempSync(join(tmpdir(), "kubun-browser-"));
  // The browser's child processes may still be writing there.
  cleanUp.defer(() => eventually(() => rmSync(home, { recursive: true, force: true })));
  const env = { PATH: process.env.PATH, HOME: home, TMPDIR: home };
  const browser = cleanUp.use(await type.launch({ env, ...launchOptions(home) }));
  const page = await openIn(await browser.newContext({ ...desktop, ...options }), url);
  return disposing(page, cleanUp.move());
}

const disposing = (page: BrowserPage, owned: AsyncDisposable): BrowserPage =>
  Object.assign(page, { [Symbol.asyncDispose]: () => owned[Symbol.asyncDispose]() });

async function openIn(context: BrowserContext, url: string): Promise<BrowserPage> {
  const page = await context.newPage();
  page.setDefaultTimeout(DEADLINE);
  // Chromium aborts its requests when the machine gets a new address, as when a pod starts.
  await until(url, () => page.goto(url, { waitUntil: "commit" }).then(() => true), {
    isRetriable: (error) => String(error).includes("ERR_NETWORK_CHANGED"),
  });
  const untilInPage = async (expression: string): Promise<void> => {
    // Evaluation fails while a page is loading.
    const holds = () => page.evaluate<boolean>(`Boolean(${expression})`).catch(() => false);
    const details = async () => `the page says: ${await page.innerText("body")}`;
    await until(expression, holds, { details });
  };
  return Object.assign(page, {
    until: untilInPage,
    waitForText: (text: string) =>
      untilInPage(`document.body.innerText.includes(${JSON.stringify(text)})`),
    openTab: (url: string) => openIn(context, url),
    async openWindow(url: string, options: BrowserContextOptions = {}) {
      const other = await context.browser()!.newContext({ ...desktop, ...options });
      return disposing(await openIn(other, url), other);
    },
  });
}

function mustRun(...command: string[]): void {
  const { exitCode, stderr } = Bun.spawnSync(command, { stdout: "ignore", stderr: "pipe" });
  if (exitCode !== 0) throw new Error(`${command.join(" ")}: exit code ${exitCode}\n${stderr}`);
}

/**
 * Installs a client certificate in `home`, and returns a program that starts Chromium with it.
 * Playwright's own option presents a certificate from a proxy, also where a browser would not.
 * Only a machine-wide policy suppresses the prompt, so the program mounts a private /etc/chromium.
 */
function chromiumWithCertificate(home: string, pem: { cert: string; key: string }): string {
  const store = join(home, ".pki/nssdb");
  const bundle = join(home, "client.p12");
  const policies = join(home, "etc/policies/managed");
  const program = join(home, "chromium");
  for (const dir of [store, policies]) mkdirSync(dir, { recursive: true });
  mustRun("certutil", "-N", "-d", `sql:${store}`, "--empty-password");
  const files = ["-in", pem.cert, "-inkey", pem.key, "-out", bundle];
  mustRun("openssl", "pkcs12", "-export", ...files, "-passout", "pass:", "-name", "client");
  mustRun("pk12util", "-i", bundle, "-d", `sql:${store}`, "-W", "");
  const policy = { AutoSelectCertificateForUrls: [JSON.stringify({ pattern: "*", filter: {} })] };
  writeFileSync(join(policies, "certificate.json"), JSON.stringify(policy));
  const script = `#!/bin/sh
exec unshare --mount sh -ec 'mount --bind ~/etc /etc/chromium; exec chromium "$@"' sh "$@"`;
  writeFileSync(program, script, { mode: 0o755 });
  return program;
}

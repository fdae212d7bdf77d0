// What a user does in the console: with the mouse, or with a finger on a touch screen.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Locator } from "playwright-core";
import type { BrowserPage } from "../../testing/browser.ts";

export interface User {
  /** Waits for the frame or the sign-in page. */
  waitForLoad(): Promise<void>;
  /** Signs in on the sign-in page, and waits for the frame. */
  signIn(token: string): Promise<void>;
  navigate(hash: string): Promise<void>;
  /**
   * Clicks or taps an element once it is enabled. A string is the text or label of a button or
   * link, within the dialog if one is open.
   */
  click(target: string | Locator): Promise<void>;
  /** Clicks an action, confirms it, and waits until its dialog has closed. */
  clickAndConfirm(verb: string): Promise<void>;
  /** Replaces the value of a field, or chooses the option with this value. */
  fill(selector: string, value: string): Promise<void>;
  /** Replaces the text of the manifest editor. */
  edit(text: string): Promise<void>;
  /** Presses keys, such as "Enter", "x" or "Control+d", each once the page has rendered. */
  press(...keys: string[]): Promise<void>;
  /** Runs axe with the given options, and returns its violations. */
  accessibilityProblems(options: object): Promise<string[]>;
}

const RENDERED =
  "new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))";

/** Saves a screenshot, if KUBUN_PICTURES names a directory. */
export async function picture(page: BrowserPage, name: string): Promise<void> {
  const dir = process.env.KUBUN_PICTURES;
  if (dir) await page.screenshot({ path: join(dir, `${name}.png`) });
}

export function userOf(page: BrowserPage): User {
  /** An open dialog makes the rest of the page inert. */
  const usable = page.locator("dialog[open], body:not(:has(dialog[open]))");
  const named = (name: string): Locator => {
    const text = new RegExp(`^${RegExp.escape(name)}$`);
    return usable
      .locator("button:enabled:not([aria-label]), a:not([aria-label])", { hasText: text })
      .or(usable.locator(`:is(button:enabled, a)[aria-label=${JSON.stringify(name)}]`))
      .filter({ visible: true })
      .first();
  };
  const user: User = {
    async waitForLoad() {
      // Chromium aborts its requests when the machine gets a new address, as it does when a pod
      // starts.
      const exists = "document.querySelector('main')";
      await page.until(
        `${exists} || document.querySelector(".late")?.checkVisibility({ visibilityProperty: true })`,
      );
      if (!(await page.evaluate(`Boolean(${exists} || !document.querySelector(".late"))`)))
        await page.reload();
      await page.until(exists);
    },
    async signIn(token) {
      await user.waitForLoad();
      await user.fill("#token", token);
      await user.click("Sign in");
      await page.until("document.querySelector('.user')");
    },
    async navigate(hash) {
      await page.evaluate(`location.hash = ${JSON.stringify(hash)}; ${RENDERED}`);
    },
    async click(target) {
      const element = typeof target === "string" ? named(target) : target;
      await ((await page.evaluate("navigator.maxTouchPoints")) ? element.tap() : element.click());
    },
    async clickAndConfirm(verb) {
      await user.click(verb);
      await page.until("document.querySelector('dialog[open]')");
      await user.click(verb);
      await page.until("!document.querySelector('dialog')");
    },
    async fill(selector, value) {
      const field = page.locator(selector).first();
      if (await field.evaluate((element) => element.matches("select")))
        await field.selectOption({ value });
      else await field.fill(value);
      await page.evaluate(RENDERED);
    },
    async edit(text) {
      await user.click(page.locator(".cm-line").first());
      await user.press("Control+a");
      await page.keyboard.insertText(text);
      await page.evaluate(RENDERED);
    },
    async press(...keys) {
      for (const key of keys) {
        await page.evaluate(RENDERED);
        await page.keyboard.press(key);
      }
    },
    async accessibilityProblems(options) {
      if (!(await page.evaluate("Boolean(window.axe)")))
        await page.evaluate(
          await Bun.file(fileURLToPath(import.meta.resolve("axe-core/axe.min.js"))).text(),
        );
      const run = () =>
        page.evaluate<string[]>(`${RENDERED}
          .then(() => axe.run(${JSON.stringify({ ...options, resultTypes: ["violations"] })}))
          .then(({ violations }) => violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => id + ": " + html)))`);
      const found = await run();
      // Content that loaded during the first run is not laid out until the next frame, so
      // violations are checked again.
      return found.length > 0 ? run() : found;
    },
  };
  return user;
}

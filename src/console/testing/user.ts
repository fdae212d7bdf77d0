// User actions for console tests in Chromium.
import { fileURLToPath } from "node:url";
import type { BrowserPage } from "../../testing/chromium.ts";

export interface User {
  /** Waits for the frame or the sign-in page. */
  waitForLoad(): Promise<void>;
  navigate(hash: string): Promise<void>;
  /**
   * Clicks the button or link with this text or label once it is enabled; within the dialog if one
   * is open.
   */
  click(name: string): Promise<void>;
  /** Clicks an action, confirms it, and waits until it has succeeded. */
  clickAndConfirm(verb: string): Promise<void>;
  /** Replaces the value of a field. */
  fill(selector: string, value: string): Promise<void>;
  /** Runs axe with the given options, and returns its violations. */
  accessibilityProblems(options: object): Promise<string[]>;
}

const RENDERED =
  "new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))";

/**
 * An expression that clicks the button or link with this name, and is falsy while there is none.
 */
export const clickExpression = (name: string): string =>
  `(() => {
    const all = [...(document.querySelector("dialog[open]") ?? document).querySelectorAll("button:enabled, a")];
    const found = all.find((one) => (one.ariaLabel ?? one.textContent) === ${JSON.stringify(name)});
    found?.click();
    return found;
  })()`;

export function userOf(page: BrowserPage): User {
  const click = (name: string) => page.until(clickExpression(name));
  return {
    async waitForLoad() {
      // Chromium aborts its requests when the machine gets a new address, as it does when a pod
      // starts.
      const exists = "document.querySelector('main')";
      await page.until(
        `${exists} || document.querySelector(".late")?.checkVisibility({ visibilityProperty: true })`,
      );
      if (!(await page.evaluate(`Boolean(${exists} || !document.querySelector(".late"))`)))
        await page.evaluate("location.reload()");
      await page.until(exists);
    },
    async navigate(hash) {
      await page.evaluate(`location.hash = ${JSON.stringify(hash)}; ${RENDERED}`);
    },
    click,
    async clickAndConfirm(verb) {
      await click(verb);
      await page.until("document.querySelector('dialog[open]')");
      await click(verb);
      await page.until("!document.querySelector('dialog')");
    },
    async fill(selector, value) {
      await page.until(`document.querySelector(${JSON.stringify(selector)})`);
      await page.evaluate(`{
        const field = document.querySelector(${JSON.stringify(selector)});
        field.value = ${JSON.stringify(value)};
        for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, { bubbles: true }));
      }; ${RENDERED}`);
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
}

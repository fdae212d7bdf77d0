// Reads the diagram of applications in Chromium.
import type { BrowserPage } from "../../testing/browser.ts";

/** Such as "Ingress web to Service web | Broken: Service web does not exist". */
export const marksOn = (page: BrowserPage): Promise<string[]> =>
  page.evaluate(`[...document.querySelectorAll(".drawing .sentence")]
    .map((each) => each.parentElement.ariaLabel + " | " + each.textContent)`);

/** The boxes and marks that overlap, leave their drawing or cut off their text. */
export const layoutFaultsOn = (page: BrowserPage): Promise<string[]> =>
  page.evaluate(`[...document.querySelectorAll(".drawing")].flatMap((drawing) => {
    const all = [...drawing.querySelectorAll(".box, .mark")];
    const frame = drawing.getBoundingClientRect();
    return all.filter((element) => {
      const a = element.getBoundingClientRect();
      const overlaps = (b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
      return element.scrollWidth > element.clientWidth || element.scrollHeight > element.clientHeight ||
        a.left < frame.left || a.top < frame.top || a.right > frame.right || a.bottom > frame.bottom ||
        all.some((other) => other !== element && overlaps(other.getBoundingClientRect()));
    }).map((element) => element.ariaLabel);
  })`);

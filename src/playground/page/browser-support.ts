// Features that a browser may deny, for example on plain HTTP or when the user blocks site data.
// The playground runs without them.
import { SharedState } from "../../console/page/client/shared.ts";

export type OfflineSupport = "downloading" | "ready" | "unavailable";

export const offlineSupport = new SharedState<OfflineSupport>("downloading");

/** Registers the service worker, which downloads all of the playground's files. */
export async function enableOfflineUse(): Promise<void> {
  try {
    const { serviceWorker } = navigator;
    const reportIfControlled = (): void => {
      if (serviceWorker.controller) offlineSupport.set("ready");
    };
    serviceWorker.addEventListener("controllerchange", reportIfControlled);
    reportIfControlled();
    const { installing, active } = await serviceWorker.register("service-worker.js");
    // A forced reload bypasses the service worker.
    if (active?.state === "activated") reportUnavailable();
    installing?.addEventListener(
      "statechange",
      () => installing.state === "redundant" && reportUnavailable(),
    );
  } catch {
    reportUnavailable();
  }
}

/** Has no effect on a page that a service worker already controls. */
function reportUnavailable(): void {
  if (offlineSupport.value !== "ready") offlineSupport.set("unavailable");
}

/**
 * Replaces Web Storage with maps if the browser denies it, because the console keeps its
 * preferences there.
 */
export function ensureWebStorage(): void {
  for (const name of ["localStorage", "sessionStorage"] as const) {
    try {
      window[name].getItem("");
    } catch {
      const items = new Map<string, string>();
      const value: Pick<Storage, "getItem" | "setItem" | "removeItem"> = {
        getItem: (key) => items.get(key) ?? null,
        setItem: (key, item) => items.set(key, item),
        removeItem: (key) => items.delete(key),
      };
      Object.defineProperty(window, name, { value });
    }
  }
}

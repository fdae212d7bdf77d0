// The files through which the main process and an add-on's process communicate.
import { join } from "node:path";

/** The directory of an add-on's socket and settings. */
export const addonRunDir = (runDir: string, name: string): string => join(runDir, `addon-${name}`);
export const addonSettingsFile = (runDir: string, name: string): string =>
  join(addonRunDir(runDir, name), "settings.json");

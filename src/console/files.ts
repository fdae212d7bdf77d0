import { bundledPageFiles, type PageFile } from "../platform/bundled-page.ts";
import page from "./page/index.html";

/**
 * The console's bundled files. They are in a separate module so that an API server loads them only
 * when the console is opened.
 */
export const consoleFiles = (): Promise<PageFile[]> =>
  bundledPageFiles(page, "console/page/index.html");

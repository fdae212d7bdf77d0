import { sourceFile } from "../platform/program.ts";
import { bundledPageFiles } from "../platform/runtime/adapter/bun/page.ts";
import type { PageFile } from "../platform/runtime/model/page.ts";
import page from "./page/index.html";

/**
 * The console's bundled files. They are in a separate module so that an API server loads them only
 * when the console is opened.
 */
export const consoleFiles = (): Promise<PageFile[]> =>
  bundledPageFiles(page, sourceFile("console/page/index.html"));

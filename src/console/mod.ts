// The web console: a page that uses the REST API with the permissions of the user who opened it.
//
// Start at page/main.tsx, the browser's entry point. serve.ts serves the bundled page, and
// local/server.ts is the loopback proxy of `kubun console`.
import type { ClusterInfoProvider, PageRequest, PageResponse } from "./serve.ts";

/**
 * Responds to a request for /console or one of its files. The code is loaded on the first request.
 */
export const serveConsole = async (
  request: PageRequest,
  facts?: ClusterInfoProvider,
): Promise<PageResponse> => (await import("./serve.ts")).servePage(request, facts);

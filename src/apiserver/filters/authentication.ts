import { unauthorized } from "../../api/status.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { NodeRevocation } from "../auth/node-revocation.ts";
import { TokenNotes } from "../auth/tokens/source.ts";
import type { FrontProxy } from "../http/front-proxy.ts";
import type { Incoming } from "../http/incoming.ts";
import type { ApiMetrics } from "../http/metrics.ts";
import { isRead } from "../http/request-info.ts";
import { anonymous, type UserInfo } from "../model/request.ts";
import type { Filter } from "./context.ts";

export interface AuthenticationOptions {
  authenticator: Pick<Authenticator, "authenticate">;
  revocation: Pick<NodeRevocation, "check">;
  frontProxy?: FrontProxy | undefined;
  /** Whether requests without credentials are served as system:anonymous. */
  allowsAnonymous: (path: string) => boolean;
  /**
   * Whether an HTTP/2 connection ends after an anonymous or rejected request, so that only users
   * with credentials can keep one open (CVE-2023-44487).
   */
  closesUnauthenticated: boolean;
}

const isAnonymous = ({ name, groups }: UserInfo): boolean =>
  name === anonymous.name || groups.includes("system:unauthenticated");

/** Finds the owner of the request's credentials, or answers 401. */
export function withAuthentication(options: AuthenticationOptions, metrics: ApiMetrics): Filter {
  /** Throws if the owner of valid credentials may not make this request. */
  function admit(user: UserInfo, incoming: Incoming): void {
    const { certificate, state } = incoming;
    const { path, target } = state.requestInfo;
    if (certificate) {
      const resourceRead = isRead(incoming.method) ? target?.resource : undefined;
      state.subscribeToRevocation = options.revocation.check(user, certificate, resourceRead);
    }
    if (user !== anonymous) return;
    if (!options.allowsAnonymous(path)) throw unauthorized();
    // A certificate without a CN is an error if it was also checked as a front proxy's.
    if (certificate && options.frontProxy?.refuses(incoming)) throw unauthorized();
  }

  async function authenticate(incoming: Incoming): Promise<UserInfo> {
    const { certificate, certificateError, presentedCertificate } = incoming;
    // Refused certificates count too: alerts look for the clients whose certificates have expired.
    if (presentedCertificate) metrics.observeClientCertificate(presentedCertificate);
    const authorization = incoming.header("authorization");
    const notes = authorization === undefined ? undefined : new TokenNotes();
    let user: UserInfo;
    try {
      user = await options.authenticator.authenticate(
        { certificate, certificateError, authorization },
        notes,
      );
      admit(user, incoming);
    } catch (error) {
      if (options.closesUnauthenticated) incoming.sendGoaway();
      throw error;
    }
    incoming.state.tokenAnnotations = notes?.annotations;
    for (const text of notes?.warnings ?? []) incoming.state.warnings.add(text);
    if (options.closesUnauthenticated && isAnonymous(user)) incoming.sendGoaway();
    return user;
  }

  return async (c, next) => {
    const incoming = c.env;
    const user =
      incoming.preauthenticatedUser ??
      options.frontProxy?.authenticate(incoming) ??
      (await authenticate(incoming));
    incoming.state.authenticatedUser = user;
    incoming.state.user = user;
    if (incoming.state.purpose === "authentication") return new Response(null, { status: 204 });
    return await next();
  };
}

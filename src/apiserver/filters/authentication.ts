import { unauthorized } from "../../api/status.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { NodeRevocation } from "../auth/node-revocation.ts";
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
}

/** Finds the owner of the request's credentials, or answers 401. */
export function withAuthentication(options: AuthenticationOptions, metrics: ApiMetrics): Filter {
  /** Throws if the owner of valid credentials may not make this request. */
  function admit(user: UserInfo, incoming: Incoming): void {
    const { certificate, state } = incoming;
    const { path, target } = state.requestInfo;
    if (certificate) {
      metrics.observeClientCertificate(certificate);
      const resourceRead = isRead(incoming.method) ? target?.resource : undefined;
      state.subscribeToRevocation = options.revocation.check(user, certificate, resourceRead);
    }
    if (user === anonymous && !options.allowsAnonymous(path)) throw unauthorized();
  }

  return async (c, next) => {
    const incoming = c.env;
    const { state } = incoming;
    let user = incoming.preauthenticatedUser ?? options.frontProxy?.authenticate(incoming);
    if (!user) {
      const { certificate, certificateError } = incoming;
      user = await options.authenticator.authenticate({
        certificate,
        certificateError,
        authorization: incoming.header("authorization"),
      });
      admit(user, incoming);
    }
    state.authenticatedUser = user;
    state.user = user;
    await next();
  };
}

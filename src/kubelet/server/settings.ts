// The settings that restrict the kubelet API.
import { bool, duration, lenient, type Option } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { tlsOptions } from "../../api/options/tls.ts";
import { decisionCacheOptions } from "../../client/delegated-auth.ts";

const anonymousAuth: Option<boolean | undefined> = {
  ...bool(
    false,
    "set to false to require credentials for /healthz too; other paths always require them",
  ),
  fallback: undefined,
};

export const serverOptions = {
  ...tlsOptions,
  ...decisionCacheOptions,
  anonymousAuth: lenient(anonymousAuth),
  authenticationTokenWebhook: lenient(
    bool(true, "accept bearer tokens, which the API server reviews"),
  ),
  enableServer: lenient(bool(true, "serve the kubelet API")),
  enableDebuggingHandlers: lenient(
    bool(true, "serve logs, exec, attach, port forwarding and the kubelet's configuration"),
  ),
  enableSystemLogHandler: lenient(bool(true, "serve the node's logs at /logs")),
  streamingConnectionIdleTimeout: lenient(
    duration(
      0,
      "time without traffic after which exec, attach and port forwarding end; 0 disables it",
    ),
  ),
};

export type ServerSettings = Settings<typeof serverOptions>;

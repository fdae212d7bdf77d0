// Converts --apiserver-arg values to API server options, and merges them over the options that the
// cluster sets.
import { gatesOf } from "../../api/features/gates.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { ApiServerOptions } from "../../apiserver/mod.ts";
import { resolveArguments, type Warn, withFieldInErrors } from "../model/arguments.ts";
import { readFlagFile } from "../model/flag-file.ts";
import type { Files } from "../model/in-cluster.ts";
import { locatePath, mapPaths, withSuffix } from "../model/paths.ts";
import { apiServerFlags, openAccessControl } from "./flags.ts";

/** The options that the cluster sets. Arguments can extend or override them. */
export type ApiServerBase = Pick<
  ApiServerOptions,
  "kubernetesVersion" | "featureGates" | "serviceAccount" | "enabledAdmission" | "bootstrapTokens"
>;

/** @throws UsageError for the values that work only in an API server of its own */
export function checkInCluster(modes: readonly string[], auditLogPath: string | undefined): void {
  if (!modes.includes("AlwaysAllow") && !(modes.includes("Node") && modes.includes("RBAC")))
    throw new UsageError(
      `--authorization-mode=${modes.join()}: the cluster's components need both Node and RBAC, or AlwaysAllow`,
    );
  if (auditLogPath === "-")
    throw new UsageError("--audit-log-path=-: standard output belongs to 'kubun up'; name a file");
}

/**
 * Converts --apiserver-arg to options. The API server closes the providers that this opens. Throws
 * a UsageError that names the argument.
 */
export function configureApiServer(
  base: ApiServerBase,
  args: readonly string[],
  warn: Warn,
  { dir = { path: "." }, logSuffix = "" }: Files = {},
): Promise<Partial<ApiServerOptions>> {
  const located = mapPaths(apiServerFlags, args, (path, use) =>
    withSuffix(locatePath(path, use, dir), use === "output" ? logSuffix : ""),
  );
  return withFieldInErrors(apiServerFlags, async () => {
    const { values, overrides, settings } = await resolveArguments(
      apiServerFlags,
      located,
      base,
      warn,
    );
    const modes =
      settings.authorizationModes ?? apiServerFlags.settings.authorizationModes.fallback;
    checkInCluster(modes, values["audit-log-path"]);
    // Validate the CORS patterns now, so that an invalid pattern is not saved in the cluster's
    // settings, where it would prevent startup.
    if (settings.corsAllowedOrigins?.length)
      new (await import("../../apiserver/http/cors.ts")).AllowedOrigins(
        settings.corsAllowedOrigins,
      );
    const { serviceAccount, enabledAdmission = [] } = base;
    const {
      "service-account-issuer": issuers,
      "service-account-key-file": keyFiles,
      "api-audiences": audiences,
    } = values;
    const issuer = issuers[0] ?? serviceAccount.issuer;
    const publicKeysPem = [
      ...serviceAccount.publicKeysPem,
      ...keyFiles.map((path) => readFlagFile("service-account-key-file", path)),
    ];
    const access = await openAccessControl(
      { ...values, "service-account-issuer": [issuer, ...issuers.slice(1)] },
      modes,
      new Set(Object.keys(overrides)),
      warn,
      gatesOf({ ...base, ...settings }),
    );
    return {
      ...settings,
      ...access,
      enabledAdmission: [
        ...enabledAdmission.filter((name) => !access.disabledAdmission.includes(name)),
        ...access.enabledAdmission,
      ],
      bootstrapTokens: overrides["enable-bootstrap-token-auth"] ?? base.bootstrapTokens,
      serviceAccount: {
        ...serviceAccount,
        issuer,
        otherIssuers: issuers.slice(1),
        publicKeysPem,
        apiAudiences: [...audiences],
      },
    };
  });
}

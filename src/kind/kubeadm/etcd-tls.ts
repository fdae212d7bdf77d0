// The cipher suites and TLS versions to which a manifest or kubeadm's configuration restricts etcd.
import { needsRsaKey } from "../../api/options/tls.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { MemberTls } from "../../components/etcd/open.ts";
import { tlsLimits } from "../../components/etcd/tls.ts";
import { Arguments } from "./command-line.ts";
import { extraArgumentsOf } from "./documents.ts";

function takeVersion(args: Arguments, flag: string): "" | "TLS1.2" | "TLS1.3" {
  const value = args.take(flag) ?? "";
  if (value === "" || value === "TLS1.2" || value === "TLS1.3") return value;
  throw new UsageError(
    `invalid value ${JSON.stringify(value)} for flag --${flag}: must be TLS1.2 or TLS1.3`,
  );
}

/** @throws UsageError for values that etcd would refuse */
export function takeEtcdTls(args: Arguments): MemberTls {
  const suites = args.take("cipher-suites")?.split(",") ?? [];
  const limits = tlsLimits({
    "cipher-suites": suites,
    "tls-min-version": takeVersion(args, "tls-min-version"),
    "tls-max-version": takeVersion(args, "tls-max-version"),
  });
  return { limits, rsa: suites.length > 0 ? needsRsaKey(suites) : undefined };
}

/** Like `takeEtcdTls`, for the `etcd.local.extraArgs` of a ClusterConfiguration. */
export function etcdTlsOf(document: { etcd?: unknown } | undefined): MemberTls {
  const { local } = (document?.etcd ?? {}) as { local?: { extraArgs?: unknown } };
  const args = extraArgumentsOf(local?.extraArgs).map(({ name, value }) => `${name}=${value}`);
  return takeEtcdTls(new Arguments(args));
}

// Upstream's datastore settings (CalicoAPIConfig), from the environment, a CNI network
// configuration or calicoctl's file.
import { UsageError } from "../../api/options/usage-error.ts";

/** The environment variable of each field. In lower case, it is the key in a CNI configuration. */
export const variables = {
  datastoreType: "DATASTORE_TYPE",
  etcdEndpoints: "ETCD_ENDPOINTS",
  etcdDiscoverySrv: "ETCD_DISCOVERY_SRV",
  etcdUsername: "ETCD_USERNAME",
  etcdPassword: "ETCD_PASSWORD",
  etcdKeyFile: "ETCD_KEY_FILE",
  etcdCertFile: "ETCD_CERT_FILE",
  etcdCACertFile: "ETCD_CA_CERT_FILE",
} as const;

/** Fields that only calicoctl's file has. The first three hold PEM text. */
export const fileOnlyFields = ["etcdKey", "etcdCert", "etcdCACert", "kubeconfig"] as const;

export type DatastoreSettings = Partial<
  Record<keyof typeof variables | (typeof fileOnlyFields)[number], string>
>;

/** Felix has names of its own, such as FELIX_ETCDENDPOINTS. */
export const felixVariable = (field: string): string =>
  `FELIX_${field.replace("CACert", "Ca").toUpperCase()}`;

/** @param network a CNI network configuration, which takes precedence */
export function datastoreSettings(
  env: Readonly<Record<string, string | undefined>>,
  network: object = {},
): DatastoreSettings {
  const settings: Record<string, string> = {};
  for (const [field, name] of Object.entries(variables)) {
    const value =
      Reflect.get(network, name.toLowerCase()) ||
      env[`CALICO_${name}`] ||
      env[name] ||
      env[felixVariable(field)];
    if (value) settings[field] = String(value);
  }
  return settings;
}

/** As upstream, endpoints without a type select etcd. Throws UsageError for an unknown type. */
export function usesEtcd({
  datastoreType,
  etcdEndpoints,
  etcdDiscoverySrv,
}: DatastoreSettings): boolean {
  if (!datastoreType) return Boolean(etcdEndpoints || etcdDiscoverySrv);
  const type = datastoreType.toLowerCase();
  if (type !== "etcdv3" && type !== "kubernetes")
    throw new UsageError(
      `DATASTORE_TYPE=${datastoreType} is not supported: use kubernetes or etcdv3`,
    );
  return type === "etcdv3";
}

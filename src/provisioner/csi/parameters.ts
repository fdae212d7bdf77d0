// Separates a StorageClass's reserved csi.storage.k8s.io/ parameters from the driver's own
// (kubernetes-csi/external-provisioner).
import type * as core from "../../api/gen/core/v1.ts";

const PREFIX = "csi.storage.k8s.io/";

/** The operations that can have a Secret, as in csi.storage.k8s.io/node-stage-secret-name. */
const purposes = [
  "provisioner",
  "controller-publish",
  "node-stage",
  "node-publish",
  "controller-expand",
  "node-expand",
] as const;
export type SecretPurpose = (typeof purposes)[number];

export interface Parameters {
  /** The parameters that are passed to the driver. */
  driverParameters: Record<string, string>;
  fsType?: string;
  secrets: Partial<Record<SecretPurpose, Required<core.SecretReference>>>;
}

/** Substitutes template variables, such as pvc.name. Throws an Error for an unknown variable. */
function resolveTemplate(
  text: string,
  variables: Readonly<Record<string, string | undefined>>,
): string {
  return text.replace(/\$\{([^}]*)\}/g, (_, name: string) => {
    const value = variables[name];
    if (value === undefined)
      throw new Error(`invalid tokens: [${JSON.stringify(name)}] in ${JSON.stringify(text)}`);
    return value;
  });
}

/**
 * Parses a StorageClass's parameters for one PVC. Throws for an unknown reserved key or an invalid
 * Secret reference.
 */
export function parametersOf(
  all: Readonly<Record<string, string>>,
  claim: core.PersistentVolumeClaim,
  volume: string,
): Parameters {
  const { name, namespace, annotations = {} } = claim.metadata;
  const namespaceVariables = { "pv.name": volume, "pvc.namespace": namespace };
  const nameVariables = {
    ...namespaceVariables,
    "pvc.name": name,
    ...Object.fromEntries(
      Object.entries(annotations).map(([key, value]) => [`pvc.annotations['${key}']`, value]),
    ),
  };
  const driverParameters: Record<string, string> = {};
  const reserved = new Map<string, string>();
  for (const [key, value] of Object.entries(all)) {
    if (key.startsWith(PREFIX)) reserved.set(key.slice(PREFIX.length), value);
    else driverParameters[key] = value;
  }
  const secrets: Parameters["secrets"] = {};
  for (const purpose of purposes) {
    const [secret, secretNamespace] = [`${purpose}-secret-name`, `${purpose}-secret-namespace`].map(
      (key) => {
        const value = reserved.get(key);
        reserved.delete(key);
        return value;
      },
    );
    if (secret === undefined && secretNamespace === undefined) continue;
    if (!secret || !secretNamespace)
      throw new Error(
        `either name and namespace for ${purpose} secrets specified, Both must be specified`,
      );
    secrets[purpose] = {
      name: resolveTemplate(secret, nameVariables),
      namespace: resolveTemplate(secretNamespace, namespaceVariables),
    };
  }
  const fsType = reserved.get("fstype");
  reserved.delete("fstype");
  const [unknown] = reserved.keys();
  if (unknown !== undefined)
    throw new Error(
      `found unknown parameter key ${JSON.stringify(PREFIX + unknown)} with reserved prefix ${PREFIX}`,
    );
  return { driverParameters, ...(fsType ? { fsType } : {}), secrets };
}

// kubeadm's kubeconfigs. They are written as text, because the YAML encoder is slow to load.

export interface KubeconfigFields {
  clusterName: string;
  server: string;
  /** PEM. */
  ca: string;
  user: string;
  /** By default, USER@CLUSTER without a namespace. */
  context?: { name: string; namespace: string };
  /** The fields of the user's entry. */
  credentials: Readonly<Record<string, string>>;
}

const scalar = (text: string): string =>
  /^[a-z/][\w./:@-]*$/i.test(text) && !/^(y|n|yes|no|on|off|true|false|null)$/i.test(text)
    ? text
    : JSON.stringify(text);

export function kubeconfigText(fields: KubeconfigFields): string {
  const cluster = scalar(fields.clusterName);
  const context = scalar(fields.context?.name ?? `${fields.user}@${fields.clusterName}`);
  const namespace = fields.context ? `    namespace: ${fields.context.namespace}\n` : "";
  const credentials = Object.entries(fields.credentials).map(
    ([name, value]) => `    ${name}: ${value}\n`,
  );
  return `apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: ${btoa(fields.ca)}
    server: ${fields.server}
  name: ${cluster}
contexts:
- context:
    cluster: ${cluster}
${namespace}    user: ${fields.user}
  name: ${context}
current-context: ${context}
kind: Config
users:
- name: ${fields.user}
  user:
${credentials.join("")}`;
}

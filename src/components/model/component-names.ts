// A component has one name in `status`, `logs`, help and the manual. Its command
// also has a short name, which the command table and installed units use.

/** Component names by the short name of their command, where the two differ. */
export const componentNames: Readonly<Record<string, string>> = {
  store: "etcd",
  apiserver: "kube-apiserver",
  "controller-manager": "kube-controller-manager",
  scheduler: "kube-scheduler",
  cri: "cri-runtime",
  proxy: "kube-proxy",
  dns: "kube-dns",
  provisioner: "kubun-provisioner",
};

/** A command as help shows it: "etcd snapshot save" for "store snapshot save". */
export const displayName = (command: string): string =>
  command.replace(/^\S+/, (word) => componentNames[word] ?? word);

/** The reverse of `displayName`; a short name stays as it is. */
export const shortName = (command: string): string =>
  command.replace(
    /^\S+/,
    (word) => Object.keys(componentNames).find((short) => componentNames[short] === word) ?? word,
  );

/**
 * Maps row names in the JSON output of `status` and `doctor`, which scripts depend on, to their
 * titles in the text output.
 */
const rowTitles: Readonly<Record<string, string>> = {
  "further nodes": "worker nodes", // wording-ignore: a value of the JSON output
  "name servers": "DNS servers", // wording-ignore: a value of the JSON output
};

export const rowTitle = (name: string): string => rowTitles[name] ?? name;

/** The Service at which pods reach what the gateway serves on the machine's localhost. Cluster DNS returns it for NAME.localhost. */
export const localhostService = { namespace: "kube-system", name: "kubun-localhost" } as const;

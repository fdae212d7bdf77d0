/**
 * The default configuration as a Corefile. The layout matches kubeadm's Corefile, so that existing
 * patch scripts work.
 */
export const defaultCorefile = (domain: string): string => `.:53 {
    errors
    health
    ready
    kubernetes ${domain} in-addr.arpa ip6.arpa {
       pods insecure
       fallthrough in-addr.arpa ip6.arpa
       ttl 5
    }
    prometheus :9153
    forward . /etc/resolv.conf {
       policy sequential
       max_concurrent 1000
    }
    cache 30 {
       success 10000 30 0
       denial 10000 30 0
       serve_stale 24h verify 1800ms
    }
    loop
    reload
    loadbalance
}
`;

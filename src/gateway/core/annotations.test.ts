import { expect, test } from "bun:test";
import { restrictingAnnotations } from "./annotations.ts";

function restricts(annotation: string): boolean {
  const [key = "", ...value] = annotation.split("=");
  return (
    restrictingAnnotations({ metadata: { annotations: { [key]: value.join("=") } } }).length > 0
  );
}

test.each([
  "nginx.ingress.kubernetes.io/auth-type=basic",
  "nginx.ingress.kubernetes.io/auth-tls-secret=default/ca",
  "nginx.ingress.kubernetes.io/whitelist-source-range=192.0.2.0/24",
  "nginx.ingress.kubernetes.io/denylist-source-range=0.0.0.0/0",
  "nginx.ingress.kubernetes.io/configuration-snippet=add_header A b; allow 192.0.2.1; deny all;",
  "nginx.ingress.kubernetes.io/server-snippet=location /metrics { return 403; }",
  "nginx.ingress.kubernetes.io/server-snippet=location /files { internal; }",
  "nginx.ingress.kubernetes.io/configuration-snippet=proxy_set_header X-Scope-OrgID $remote_user;",
  "nginx.org/basic-auth-secret=users",
  "nginx.org/policies=staff",
  "nginx.com/jwt-key=key",
  "traefik.ingress.kubernetes.io/router.middlewares=default-staff@kubernetescrd",
  "traefik.ingress.kubernetes.io/router.tls.options=default-clients@kubernetescrd",
  "ingress.pomerium.io/allowed_domains=[example.com]",
  "ingress.pomerium.io/allow_any_authenticated_user=true",
  "ingress.pomerium.io/policy=[]",
  "haproxy.com/auth-type=basic-auth",
  "haproxy.org/allow-list=192.0.2.1",
  "haproxy.org/client-ca=default/ca",
  "haproxy-ingress.github.io/allowlist-source-range=0.0.0.0/0,!192.0.2.1",
  "haproxy.router.openshift.io/ip_whitelist=192.0.2.1",
  "higress.io/whitelist-source-range=192.0.2.1",
  "konghq.com/plugins=staff",
  "alb.ingress.kubernetes.io/inbound-cidrs=192.0.2.0/24",
  "alb.ingress.kubernetes.io/mutual-authentication=[{}]",
  "k8s.apisix.apache.org/blocklist-source-range=192.0.2.1",
  "zalando.org/skipper-filter=oauthTokeninfoAnyScope()",
  "example.com/ipAllowList=192.0.2.1",
  "example.com/mTLS=required",
  "auth.example.com/enabled=true",
])("%s restricts access", (annotation) => expect(restricts(annotation)).toBe(true));

test.each([
  "nginx.ingress.kubernetes.io/rewrite-target=/auth",
  "nginx.ingress.kubernetes.io/whitelist-source-range=0.0.0.0/0,::/0",
  "nginx.ingress.kubernetes.io/enable-global-auth=false",
  "nginx.ingress.kubernetes.io/limit-whitelist=192.0.2.1",
  "nginx.ingress.kubernetes.io/cors-allow-headers=Authorization",
  'nginx.ingress.kubernetes.io/configuration-snippet=more_set_headers "X-Frame-Options: DENY";',
  "alb.ingress.kubernetes.io/auth-type=none",
  "alb.ingress.kubernetes.io/ssl-policy=strict",
  "ingress.pomerium.io/allow_public_unauthenticated_access=true",
  "cert-manager.io/cluster-issuer=ca",
  'kubectl.kubernetes.io/last-applied-configuration={"auth-type":"basic"}',
  "meta.helm.sh/release-name=oauth2-proxy",
  "helm.sh/resource-policy=keep",
  "keel.sh/policy=minor",
  "checksum/auth=0123",
  "example.com/author=ann",
])("%s does not", (annotation) => expect(restricts(annotation)).toBe(false));

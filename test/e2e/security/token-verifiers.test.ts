// Other programs verify service account tokens with the published keys, also during a rotation.
//
// @long
// @reads src/apiserver/auth/service-account-tokens.ts src/apiserver/http/documents.ts
// @reads src/cluster/rotation src/platform/crypto/jwt.ts src/cluster/credentials/api-server.ts
// @reads src/cluster/credentials/client.ts src/cluster/credentials/key-algorithms.ts
// @reads src/cluster/credentials/pki.ts src/cluster/credentials/plane-pki.ts
// @reads src/cluster/credentials/renewal.ts
// @peers pyjwt
import { expect, test } from "bun:test";
import { createLocalJWKSet, jwtVerify } from "jose";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { pyJwt } from "../support/tools.ts";

const SUBJECT = "system:serviceaccount:default:default";
const JWKS_URI = "https://127.0.0.1:16443/openid/v1/jwks";
const POD_TOKEN =
  "kubectl exec box -- busybox cat /var/run/secrets/kubernetes.io/serviceaccount/token";

const VERIFY = `
import jwt, ssl, sys
token = sys.argv[1]
tls = ssl.create_default_context(cafile="ca.crt")
keys = jwt.PyJWKClient("${JWKS_URI}", ssl_context=tls)
key = keys.get_signing_key_from_jwt(token)
print(jwt.decode(token, key, [key.algorithm_name], options={"verify_aud": False})["sub"])`;

const SETUP = `mkdir -p box/bin; cp $(command -v busybox) box/bin; kubun image build box -t box:local
  kubectl run box --image box:local -- busybox sleep 9999
  kubectl create clusterrolebinding keys --clusterrole system:service-account-issuer-discovery --group system:unauthenticated
  kubectl create -f - <<END
{"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
 "metadata": {"name": "legacy", "annotations": {"kubernetes.io/service-account.name": "default"}}}
END
  kubectl wait pod/box --for condition=Ready --timeout 2m
  kubectl get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\\.crt}' >ca.crt`;

const createKind = (fields: string): string => `kubun kind create cluster --config - <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking: {apiServerPort: 16443}
kubeadmConfigPatches:
- |
  kind: ClusterConfiguration
  apiServer: {extraArgs: {service-account-jwks-uri: "${JWKS_URI}"}}
  ${fields}
END`;

const published = async (host: TestHost, path: string) =>
  JSON.parse(await host.sh(`kubectl get --raw ${path}`));

/** Verifies a token with both libraries, and returns its header. */
async function verify(host: TestHost, token: string) {
  const python = ["env", `PYTHONPATH=${pyJwt()}`, "no_proxy=*", "python3", "-c", VERIFY, token];
  expect((await host.ok(python)).trim()).toBe(SUBJECT);
  const keys = createLocalJWKSet(await published(host, "/openid/v1/jwks"));
  return (await jwtVerify(token, keys, { subject: SUBJECT })).protectedHeader;
}

test.skipIf(lacks(...containers, "python3", "slirp4netns")).each([
  [
    "up",
    "ES256",
    `kubun up --name dev --detach --port 16443 --apiserver-arg service-account-jwks-uri=${JWKS_URI}; kubectl config use-context kubun-dev`,
  ],
  ["kind", "RS256", createKind("")],
  ["kind with encryptionAlgorithm", "ES384", createKind("encryptionAlgorithm: ECDSA-P384")],
])(
  "on %s, PyJWT and jose verify %s tokens before, during and after a rotation",
  async (name, alg, create) => {
    await using network = await TestNetwork.create();
    const host = await network.host("tokens");
    await host.sh(`${create}\n${SETUP}`);
    expect(await published(host, "/.well-known/openid-configuration")).toMatchObject({
      jwks_uri: JWKS_URI,
      id_token_signing_alg_values_supported: [alg],
    });
    const oldToken = await host.sh(POD_TOKEN);
    const oldHeader = await verify(host, oldToken);
    expect(oldHeader.alg).toBe(alg);
    const legacy = atob(await host.sh("kubectl get secret legacy -o jsonpath={.data.token}"));
    expect(await verify(host, legacy)).toEqual(oldHeader);

    // During the grace period, both keys are valid.
    const rotate = `kubun rotate --name ${name === "up" ? "dev" : "kind"} --grace-period`;
    await host.sh(`${rotate} 1h >out 2>&1 &
    until grep -q 'for pods to read' out; do kill -0 $! || { cat out; exit 1; }; sleep 0.2; done; kill -KILL $!`);
    await eventually(async () =>
      expect((await verify(host, await host.sh(POD_TOKEN))).kid).not.toBe(oldHeader.kid),
    );
    expect(await verify(host, oldToken)).toEqual(oldHeader);

    await host.sh(`${rotate} 1s`, { timeout: 400_000 });
    await eventually(async () =>
      expect((await verify(host, await host.sh(POD_TOKEN))).alg).toBe(alg),
    );
    await expect(verify(host, oldToken)).rejects.toThrow("Unable to find a signing key");
  },
  900_000,
);

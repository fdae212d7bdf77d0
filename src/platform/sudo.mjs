// Runs kubun under sudo with the variables that a cluster reads. This is JavaScript because the
// GitHub Action, which has no build step, imports it too.

const PRESERVED =
  /^(KUBECONFIG|KUBUN_(HOME|DEBUG|IMAGE_CACHE_SIZE|KUBERNETES_VERSION)|SSL_CERT_(FILE|DIR)|NODE_EXTRA_CA_CERTS|(HTTPS?|NO)_PROXY|(https?|no)_proxy)$/;

export function withSudo(command, env) {
  const preserved = Object.keys(env).filter((name) => PRESERVED.test(name));
  return ["sudo", "-n", ...preserved.map((name) => `--preserve-env=${name}`), ...command];
}

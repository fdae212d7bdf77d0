// Who can use the store of a local cluster.
//
// @peers helm
// @long
// @reads src/cluster/local/ src/store/server/ src/rpc/server.ts src/platform/socket-owner.ts
// @reads src/cmd/components/store.ts
import { test } from "bun:test";
import { headlessChromium } from "../../../src/testing/browser.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { followTour, start, step } from "../support/tour.ts";

/** Writes the key "page" without a preflight, and then tries to read it. */
const PAGE = `<body><script type="module">
const body = JSON.stringify({ key: btoa("page") });
const call = (verb, mode) => fetch("http://127.0.0.1:2379/v3/kv/" + verb, { method: "POST", body, mode });
await call("put", "no-cors").catch(() => {});
document.body.textContent = "result: " + (await call("range", "cors").then((r) => r.status, () => "refused"));
</script>`;

const SET_UP = step(`${start("bin/kubun")}
  echo '${PAGE}' >~/page.html
  terminal bun -e 'Bun.serve({ hostname: "127.0.0.1", port: 5173, fetch: () => new Response(Bun.file(process.env.HOME + "/page.html")) }); console.log("listens on")' page
  page=$!; started page
  visit() {
    TMPDIR=/tmp "${headlessChromium()}" --headless --no-sandbox --disable-gpu --disable-background-networking --disable-component-update \\
      --user-data-dir=/tmp/browser --virtual-time-budget=10000 --dump-dom http://localhost:5173 2>/dev/null
  }
  stranger() { sudo -u nobody "$(readlink -f "$(type -P $1)")" "\${@:2}"; }`);

const IS_CLOSED = `prints 'result: refused' visit
  [ -z "$(etcdctl get page)" ]
  prints 'only its owner' stranger etcdctl get --prefix /
  prints 'only its owner' stranger etcdctl put stranger 1
  prints 'only its owner' stranger curl -s -d '{}' 127.0.0.1:2379/v3/kv/range
  prints 'only its owner' stranger curl -s -d '{}' 127.0.0.1:2380/
  prints '"health":"true"' stranger curl -s 127.0.0.1:2379/health
  prints namespaces/default etcdctl get --prefix --keys-only /
  sudo etcdctl put root 1`;

test.skipIf(lacks("chromium"))(
  "Chromium and a second user are refused, under either name of the store",
  async () => {
    await followTour([
      SET_UP,
      step(`start store; start apiserver\n${IS_CLOSED}`),
      step(`stop store INT; start etcd; etcd=$!\n${IS_CLOSED}\nkill $etcd; wait $etcd || true`),
      step(`start store --cors=http://localhost:5173 -v 0
      prints 'result: 200' visit
      start store --name b; says b 'has 2 members'
      prints 'only its owner' stranger etcdctl --endpoints 127.0.0.1:2389 get page
      prints 'Permission denied' stranger ls /tmp/kubun-local-*
      kill $page`),
      step(`stop apiserver INT; start apiserver --authorization-mode=AlwaysAllow
      prints Unauthorized stranger curl -sk https://127.0.0.1:6443/api/v1/secrets`),
    ]);
  },
  300_000,
);

test.skipIf(lacks("chromium"))(
  "the store is private from its first start, and takes no foreign member",
  async () => {
    await followTour([
      SET_UP,
      step(`start store
      prints 'result: refused' visit
      prints 'only its owner' stranger etcdctl put /registry/namespaces/planted '{}'
      prints 'only its owner' stranger etcdctl member add x --learner --peer-urls http://127.0.0.1:2480
      prints 'takes only members' etcdctl member add x --learner --peer-urls http://127.0.0.1:2480
      start apiserver
      ${IS_CLOSED}
      kill $page`),
      step(`bin/kubun down; mkdir ~/project; cp -r default.etcd ~/project; touch ~/project/app
      prints 'Leaving out "default.etcd"' bin/kubun image build ~/project -t app -o ~/app.tar
      start etcd --data-dir ~/project/default.etcd -v 0
      prints 'only its owner' stranger etcdctl get --prefix /
      kill $!`),
    ]);
  },
  300_000,
);

/** @jsxImportSource preact */
// The playground's entry point: the console, connected to a cluster in a Web Worker.
import { render } from "preact";
import { cluster } from "../../console/page/client/cluster.ts";
import { useSharedState } from "../../console/page/client/shared.ts";
import { Frame } from "../../console/page/frame.tsx";
import { KindsProvider } from "../../console/page/kinds-provider.tsx";
import { type Backend, backend } from "../../console/page/model/backend.ts";
import { Icon } from "../../console/page/ui/icons.tsx";
import { drafts } from "../../console/page/ui/open-work.ts";
import { enableOfflineUse, ensureWebStorage } from "./browser-support.ts";
import { HeaderControls, HOME_LINK } from "./controls.tsx";
import { homeView } from "./home.tsx";
import { type ClusterState, clusterState, isBusy, startCluster, worker } from "./lifecycle.ts";

const NEEDS_CONTAINERS =
  "The playground only simulates containers. To run real ones, start a cluster with kubun up --name NAME.";
const NEEDS_NETWORK =
  "The playground has no pod network. To get one, start a cluster with kubun up --name NAME.";

const workerBackend: Backend = {
  fetch: (path, init) => worker.fetch(path, init),
  now: () => Date.now() + worker.clockOffset,
  isInBrowser: true,
  unsupported: new Map([
    ["exec", NEEDS_CONTAINERS],
    ["portforward", NEEDS_CONTAINERS],
    ["ephemeralcontainers", NEEDS_CONTAINERS],
    ["flows", NEEDS_NETWORK],
    [
      "history",
      "The playground does not record the history of objects. A cluster started with kubun up does.",
    ],
  ]),
};

const StartScreen = ({ state }: { state: ClusterState }) => (
  <main class="sign-in card">
    <h1 class="brand">
      <Icon name="logo" /> kubun playground
    </h1>
    {state.phase === "starting" && (
      <p role="status">Starting a Kubernetes control plane in this tab …</p>
    )}
    {state.phase === "openInOtherTab" && (
      <>
        <p role="status">
          Your cluster is running in another tab. Close that tab, and the cluster continues here.
        </p>
        <a class="button" href="?temporary">
          Start a temporary cluster
        </a>
      </>
    )}
    {state.phase === "failed" && (
      <p role="alert">
        Failed to start the cluster: {state.message}. <a href="">Reload</a>
      </p>
    )}
  </main>
);

function App() {
  const state = useSharedState(clusterState);
  // Render again after each operation, because advancing the clock changes the ages in every view.
  useSharedState(isBusy);
  if (state.phase !== "running") return <StartScreen state={state} />;
  return (
    <KindsProvider initialKinds={state.kinds}>
      <Frame extraView={homeView}>
        <HeaderControls />
      </Frame>
    </KindsProvider>
  );
}

ensureWebStorage();
Object.assign(backend, workerBackend);
cluster.name = "playground";
if (!location.hash) history.replaceState(null, "", HOME_LINK);
addEventListener("beforeunload", (event) => drafts.value.size > 0 && event.preventDefault());
// The remaining files are downloaded afterwards, so that they do not delay the start.
void startCluster().then(enableOfflineUse);

const root = document.querySelector("#app")!;
root.replaceChildren();
render(<App />, root);

// The thread that forwards packets. A second thread for the other direction added latency, and no
// throughput, on two CPUs.
import { forward, type WorkerTask } from "./forward.ts";
import { loadKernel } from "./kernel.ts";

declare const self: Worker;
self.onmessage = ({ data }: MessageEvent<WorkerTask>) => {
  forward(data, loadKernel(data.memory));
  postMessage("ended");
};

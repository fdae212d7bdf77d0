// @long
// @reads src/kubelet/ src/pod/
import { containerdContainers } from "../testing/needs.ts";
import { startContainerd } from "./testing/containerd.ts";
import { kubeletSuite } from "./testing/suite.ts";

kubeletSuite("containerd", containerdContainers, () => startContainerd());

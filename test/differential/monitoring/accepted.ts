// What upstream's components show to monitoring, and kubun's do not. A pattern matches one of
//   COMPONENT FAMILY          a missing metric, unless it is STABLE
//   COMPONENT FAMILY ASPECT   other "labels" or "buckets", or another "type"
//   PATH .FIELD               a missing field of the kubelet's JSON
import { existsSync } from "node:fs";
import type { Row } from "../row.ts";

/** Matches the families of any component that start with one of the space-separated prefixes. */
const prefixes = (list: string, components = "[\\w-]+"): RegExp =>
  new RegExp(`^(${components}) (${list.replaceAll(" ", "|")})\\w*$`);

const hasPressureFiles = existsSync("/sys/fs/cgroup/cpu.pressure");
const OTHER_THAN_API_SERVER = "kubelet|kube-proxy|kube-scheduler|kube-controller-manager";
const NOT_RECORDED = "They are not STABLE, and kube-prometheus does not use them.";

const metricDifferences: readonly Row<RegExp>[] = [
  {
    accepts: [prefixes("go_")],
    difference: "Of `go_*`, there are only `go_threads` and `go_memstats_heap_alloc_bytes`.",
    reason: "They describe Go's runtime.",
  },
  {
    accepts: [
      prefixes("cardinality_enforcement_ disabled_metrics_ hidden_metrics_ registered_metrics_"),
    ],
    difference: "There are no metrics about metrics, such as `registered_metrics_total`.",
    reason: "They describe upstream's registry, which can hide and disable metrics.",
  },
  {
    accepts: [prefixes("apiserver_ apiextensions_ aggregator_", OTHER_THAN_API_SERVER)],
    difference: "Only the API server has `apiserver_*`, `apiextensions_*` and `aggregator_*`.",
    reason: "Upstream's other components have some because they link the API server's libraries.",
  },
  {
    accepts: [
      prefixes(
        "apiserver_audit_ apiserver_cel_ apiserver_envelope_encryption_ apiserver_flowcontrol_seat_fair_frac",
        "kube-apiserver",
      ),
    ],
    difference:
      "The metrics of audit, CEL, KMS and priority and fairness appear once the feature is used.",
    reason: "Upstream reports 0 until then.",
  },
  {
    accepts: [
      prefixes(
        "etcd_ grpc_client_ apiserver_storage_ apiserver_watch_ apiserver_cache_ apiserver_init_events_ apiserver_terminated_watchers_ watch_cache_",
        "kube-apiserver",
      ),
    ],
    difference:
      "The API server has no metrics of its etcd client and watch cache, such as `etcd_request_duration_seconds` and `apiserver_storage_list_total`.",
    reason: "It reads from one cache of all objects, which one watch feeds.",
  },
  {
    accepts: [prefixes("rest_client_ informer_ apiserver_selfrequest_", "kube-apiserver")],
    difference:
      "The API server has no `rest_client_*`, `informer_*` or `apiserver_selfrequest_total`.",
    reason: "Its own controllers call it in the process.",
  },
  {
    accepts: [
      prefixes(
        "aggregator_discovery_ apiextensions_ apiserver_admission_step_admission_duration_seconds_summary apiserver_clusterip_repair_ apiserver_nodeport_repair_ " +
          "apiserver_flowcontrol_read_vs_write_ apiserver_kube_aggregator_x509_ apiserver_webhooks_x509_ apiserver_validation_(declarative|duplicate)_ " +
          "apiserver_request_(aborts|body|filter|post_timeout|timestamp)_ field_validation_ kube_apiserver_ serviceaccount_",
        "kube-apiserver",
      ),
    ],
    difference:
      "The API server has no metrics of single filters, request bodies, validation, IP and port allocation, ServiceAccount tokens, OpenAPI and discovery updates, or outdated certificates of webhooks.",
    reason: NOT_RECORDED,
  },
  {
    accepts: [
      prefixes("authenticated_user_ authentication_ authorization_ process_network_ version_info"),
      prefixes(
        "rest_client_(dns|exec_plugin|rate_limiter|request_retries|request_size|response_size|transport)_",
      ),
      prefixes("workqueue_longest_running_ workqueue_unfinished_"),
    ],
    difference:
      "No component has `authentication_*`, `authorization_*`, `process_network_*`, `version_info`, the age of unfinished work in a queue, or `rest_client_*` beyond the count and latency of requests.",
    reason: NOT_RECORDED,
  },
  {
    accepts: [prefixes("informer_", OTHER_THAN_API_SERVER)],
    difference: "No component has `informer_*`.",
    reason: "They describe client-go's queue of changes. kubun's informers have none.",
  },
  {
    accepts: [
      prefixes(
        "scheduler_(batch|get_node_hint|store_schedule_results|pod_scheduled_after_flush|queue_incoming_entities|queued_entities)",
        "kube-scheduler",
      ),
    ],
    difference:
      "The scheduler has no metrics of its batches, or of pods that only a periodic retry moved. Those of its queue count pods, and not groups.",
    reason: NOT_RECORDED,
  },
  {
    accepts: [prefixes("workqueue_", "kubelet|kube-scheduler")],
    difference: "The kubelet and the scheduler have no `workqueue_*`.",
    reason: "Upstream's describe the queues that reload certificates and rotate logs.",
  },
  {
    accepts: [
      prefixes(
        "clustertrustbundle_ device_taint_eviction_ horizontal_pod_autoscaler_ endpoint_slice_ ephemeral_volume_ garbagecollector_ replicaset_controller_ resourceclaim_controller_ retroactive_ root_ca_ taint_eviction_ ttl_after_ " +
          "job_controller_(job_finished_indexes|job_pods_creation|terminated_pods)_ node_collector_(unhealthy|update|zone)_",
        "kube-controller-manager",
      ),
    ],
    difference:
      "Single controllers have only the metrics of Jobs, CronJobs, node evictions, PersistentVolumes and their attachments.",
    reason: NOT_RECORDED,
  },
  {
    accepts: [
      prefixes(
        "scheduler_(async_api|pending_async|cache|event_handling|goroutines|inflight|plugin|preemption_goroutines|queueing_hint)",
        "kube-scheduler",
      ),
    ],
    difference:
      "The scheduler has no metrics of single plugins, queueing hints, event handlers, goroutines or its cache.",
    reason:
      "Its built-in plugins are one WebAssembly kernel, and timing each event would slow it down.",
  },
  {
    accepts: [
      prefixes(
        "dra_ force_cleaned_ reconstruct_volume_ volume_operation_total_ " +
          "kubelet_(active_pods|cgroup_version|containers_per_pod|cpu_manager|cri_losing|evented_pleg|first_network|http|lifecycle_handler|managed_ephemeral|memory_manager|mirror_pods|node_startup|orphan) " +
          "kubelet_(pleg_discard|pod_in_progress|pod_start_sli|pod_start_total|pod_status_sync|pod_worker_start|restarted_pods|run_podsandbox|sleep_action|started_containers|topology_manager|volume_metric|working_pods)",
        "kubelet",
      ),
    ],
    difference:
      "The kubelet has no metrics of its resource managers, HTTP server, startup, cleanup or pod workers' states, and only one of the durations of a pod's start.",
    reason: NOT_RECORDED,
  },
  {
    accepts: [
      prefixes(
        "kubelet_(image_manager|imagemanager|memory_qos|metrics_provider|pleg_pod_relist|pod_level_resources|pod_watch)",
        "kubelet",
      ),
    ],
    difference:
      "The kubelet has no metrics of its records of pulled images, memory QoS, pod-level resources, its source of statistics, single pods' relists or its Pods API.",
    reason: NOT_RECORDED,
  },
  {
    accepts: [
      prefixes(
        "container_(cpu_cfs_burst|creation_time|health_state) container_memory_(events|file_dirty|file_writeback|pgscan|pgsteal|workingset_refault) machine_cpu_(books|drawers)",
        "kubelet",
      ),
    ],
    difference:
      "Of what cAdvisor has gained since Kubernetes 1.34, there are no metrics of CPU bursts, creation time, Docker's health checks, memory events, reclaim, dirty pages, or the topology of s390.",
    reason: NOT_RECORDED,
  },
  {
    accepts: [/^kubelet prober_probe_duration_seconds buckets$/],
    difference: "`prober_probe_duration_seconds` keeps its classic buckets.",
    reason: "Upstream's has none once it has native ones.",
  },
  {
    accepts: [prefixes("container_cpu_load_", "kubelet")],
    difference:
      "There is no `container_cpu_load_average_10s` or `container_cpu_load_d_average_10s`.",
    reason: "The kernel has no load average for a cgroup. Upstream's kubelet reports 0.",
  },
  {
    accepts: [prefixes("machine_nvm_", "kubelet")],
    difference: "There is no `machine_nvm_*`.",
    reason: "They need Intel's library for persistent memory. Upstream's kubelet reports 0.",
  },
  {
    accepts: hasPressureFiles
      ? []
      : [prefixes("container_pressure_", "kubelet"), /^\/stats\/summary\S* \S*\.(psi|io)\./],
    difference:
      "On cgroup v1, there is no `container_pressure_*`, and no `psi` in `/stats/summary`.",
    reason: "Only cgroup v2 has pressure files. Upstream reports 0.",
  },
  {
    accepts: [
      /^kube-proxy kubeproxy_sync_proxy_rules_(duration|last_timestamp|last_queued_timestamp)_seconds labels$/,
      /^kube-proxy kubeproxy_network_programming_duration_seconds labels$/,
    ],
    difference: "kube-proxy's metrics of syncs have no label `ip_family`.",
    reason: "One sync covers both families.",
  },
  {
    accepts: [
      prefixes(
        "kubeproxy_sync_(full|partial)_ kubeproxy_sync_proxy_rules_(endpoint_changes_pending|service_changes_pending|no_local_endpoints)",
        "kube-proxy",
      ),
    ],
    difference:
      "kube-proxy does not count pending changes or Services without local endpoints, or time full and partial syncs apart.",
    reason: NOT_RECORDED,
  },
  {
    difference: "The kubelet's error for a bad parameter of `/containerLogs` names the parameter.",
    reason: "Upstream has the same status code, and says only that the request is invalid.",
  },
  {
    difference: "The kubelet records no Events `CgroupV1` and `InvalidDiskCapacity`.",
    reason: "kubun supports cgroup v1. The second comes from cAdvisor's start.",
  },
];

export const isAccepted = (difference: string): boolean =>
  metricDifferences.some(({ accepts }) => accepts?.some((pattern) => pattern.test(difference)));

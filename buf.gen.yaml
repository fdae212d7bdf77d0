version: v2
plugins:
  - local: node_modules/.bin/protoc-gen-es
    out: src/rpc/gen
    # One process for all directories: loading the plugin costs more than its work.
    strategy: all
    opt: [target=ts, import_extension=ts, json_types=false]
inputs:
  - directory: proto
    paths: [proto/etcd, proto/cri, proto/containerd, proto/csi, proto/externaljwt, proto/grpc, proto/kms, proto/kubelet, proto/kubun, proto/prometheus]

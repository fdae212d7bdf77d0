// The Kubernetes object model, which every component shares (k8s.io/api and apimachinery).
//
// Start with object.ts and schema.ts. gen/ has the types, kinds/ each kind's defaults, validation
// and printer columns, codec/, patch/ and apply/ the formats, and rules/ the logic that components
// must agree on. Import the files directly: re-exports here would load all of them.
export {};

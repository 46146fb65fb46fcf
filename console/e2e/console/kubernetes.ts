// The objects of a small Kubernetes cluster, encoded as a kube-apiserver stores them.
//
// The field numbers are those of the public API (generated.proto of k8s.io/api and apimachinery).
// They are spelled out here, so that the data does not depend on the tables of the decoder.

type Value = string | number | Message;
type Message = { [field: number]: Value | Value[] };
type Stored = [key: string, value: Buffer];

const APPS = { default: ["web", "api"], shop: ["cart", "checkout", "search"], "kube-system": ["coredns"] };
const REPLICAS = 12;
const CREATED: Message = { 1: Date.UTC(2026, 0, 15, 9, 30) / 1000 };

export function kubernetesObjects(): Stored[] {
  return Object.entries(APPS).flatMap(([namespace, apps]) => [
    stored("v1", "Namespace", namespace, { 1: { 1: namespace, 8: CREATED }, 3: { 1: "Active" } }),
    ...apps.flatMap((app) => objectsOf(namespace, app)),
  ]);
}

function objectsOf(namespace: string, app: string): Stored[] {
  const labels = map({ app });
  const object = (version: string, kind: string, name: string, rest: Message) =>
    stored(version, kind, `${namespace}/${name}`, {
      1: { 1: name, 3: namespace, 8: CREATED, 11: labels },
      ...rest,
    });
  const resources = { 2: map({ cpu: { 1: "250m" }, memory: { 1: "256Mi" } }) };
  const container = { 1: app, 2: `registry.example/${app}:1.4.2`, 6: { 3: 8080, 4: "TCP" }, 8: resources };
  const spec = { 2: container, 3: "Always" };
  const pod = (index: number) => ({
    2: { ...spec, 10: `node-${index % 3}` },
    3: { 1: "Running", 6: `10.244.0.${index + 2}` },
  });
  return [
    ...Array.from({ length: REPLICAS }, (_, index) => object("v1", "Pod", `${app}-${index}`, pod(index))),
    object("apps/v1", "Deployment", app, {
      2: { 1: REPLICAS, 2: { 1: labels }, 3: { 1: { 11: labels }, 2: spec } },
    }),
    object("v1", "ConfigMap", app, { 2: map({ LOG_LEVEL: "info" }) }),
    object("v1", "Secret", app, { 2: map({ token: "example" }), 3: "Opaque" }),
    object("coordination.k8s.io/v1", "Lease", app, { 2: { 1: `${app}-0`, 2: 15, 4: CREATED } }),
  ];
}

/** Wraps an object in runtime.Unknown, after the magic bytes. */
function stored(version: string, kind: string, path: string, object: Message): Stored {
  const unknown = encode({ 1: { 1: version, 2: kind }, 2: object, 3: "", 4: "" });
  return [`/registry/${kind.toLowerCase()}s/${path}`, Buffer.from([...Buffer.from("k8s\0"), ...unknown])];
}

function map(entries: Record<string, Value>): Message[] {
  return Object.entries(entries).map(([key, value]) => ({ 1: key, 2: value }));
}

function encode(message: Message): number[] {
  return Object.entries(message).flatMap(([field, values]) =>
    [values].flat().flatMap((value) => {
      if (typeof value === "number") return [...varint(Number(field) * 8), ...varint(value)];
      const bytes = typeof value === "string" ? Buffer.from(value) : encode(value);
      return [...varint(Number(field) * 8 + 2), ...varint(bytes.length), ...bytes];
    }),
  );
}

function varint(number: number): number[] {
  return number < 128 ? [number] : [(number % 128) + 128, ...varint(Math.floor(number / 128))];
}

/** Generates docs/reference/metrics.md. Pure. */
import {
  apiMetrics,
  containerMetrics,
  dnsMetrics,
  healthMetrics,
  kubeletMetrics,
  type Metric,
  probeMetrics,
  resourceMetrics,
} from '../machinery/metrics/declarations.ts';

export function metricsPage(): string {
  return `# Metrics

[Monitoring](../user/monitoring.md) shows how to scrape these metrics with Prometheus. A scrape of 100 pods with one container each takes about 80 ms of CPU time (2 shared cores, busy, cgroup v1) and 80 KB on the network. Nothing is measured between scrapes.

## Port 6443

The API server of each node serves the metrics of its daemon.

### \`/metrics\`

${tableOf(apiMetrics)}

### \`/metrics/slis\`

Also served on port 10250.

${tableOf(healthMetrics)}

## Port 10250

The agent of each node serves node and pod metrics. \`agent.kubeletPort\` changes the port. The API server proxies the same paths under \`/api/v1/nodes/NAME/proxy\`.

### \`/metrics\`

${tableOf(kubeletMetrics)}

### \`/metrics/cadvisor\`

Series with \`container\` describe one container; those without \`image\` describe a whole pod. \`image="kontiki/sandbox"\` marks the pod's network, and \`id="/"\` the node.

${tableOf(containerMetrics)}

### \`/metrics/resource\`

The resource metrics that metrics-server scrapes.

${tableOf(resourceMetrics)}

### \`/metrics/probes\`

${tableOf(probeMetrics)}

### \`/metrics/dns\`

Also served on port 9153 of the cluster DNS IP address.

${tableOf(dnsMetrics)}

### \`/metrics/ingress\`

The metrics of haproxy, which serves Ingresses and Gateways: \`haproxy_*\`.
`;
}

function tableOf(metrics: Readonly<Record<string, Metric>>): string {
  const rows = Object.values(metrics).map(
    ({ name, type, labelNames, help }) => `| \`${name}\` | ${type} | ${labelNames.join(', ')} | ${help} |`,
  );
  return ['| metric | type | labels | description |', '|---|---|---|---|', ...rows].join('\n');
}

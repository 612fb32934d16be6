/** GET paths of a kubelet that clients use through `nodes/NAME/proxy`: usage and pods. */
import { HealthSeries } from '../../machinery/metrics/health-series.ts';
import type { ClusterDns, IngressServer } from '../../network/index.ts';
import type { PodManager } from '../pods/pod-manager.ts';
import type { UsageStats } from '../stats/usage-stats.ts';
import { serveUsage } from '../usage-history/serve.ts';
import type { UsageHistory } from '../usage-history/usage-history.ts';

export interface NodePathsOptions {
  manager: Pick<PodManager, 'all'>;
  stats: Pick<UsageStats, 'summary' | 'metrics' | 'containerMetrics' | 'kubeletMetrics' | 'probeMetrics'>;
  history: Pick<UsageHistory, 'query'>;
  ingress: Pick<IngressServer, 'metrics'>;
  dns: Pick<ClusterDns, 'metrics'>;
  /** The configuration as a KubeletConfiguration. */
  configuration: () => object;
}

export interface NodeResponse {
  contentType: string;
  text: string;
}

const health = new HealthSeries('healthz');

/** Undefined for other paths. */
export async function serveNodePath(
  { manager, stats, history, ingress, dns, configuration }: NodePathsOptions,
  path: string,
  query: URLSearchParams,
): Promise<NodeResponse | undefined> {
  switch (path) {
    case '/stats/summary': {
      const onlyCpuAndMemory = ['true', '1'].includes(query.get('only_cpu_and_memory') ?? '');
      return json(await stats.summary({ onlyCpuAndMemory }));
    }
    case '/usage':
      return json(await serveUsage(history, query));
    case '/metrics/resource':
      return metrics(await stats.metrics());
    case '/metrics/cadvisor':
      return metrics(await stats.containerMetrics());
    case '/metrics':
      return metrics(await stats.kubeletMetrics());
    case '/metrics/probes':
      return metrics(stats.probeMetrics());
    case '/metrics/slis':
      return metrics(health.text([{ name: 'ping', passes: true }]));
    case '/metrics/ingress':
      return metrics(await ingress.metrics());
    case '/metrics/dns':
      return metrics(await dns.metrics());
    case '/configz':
      return json({ kubeletconfig: configuration() });
    case '/runningpods':
    case '/runningpods/': {
      const items = manager.all().flatMap(({ pod, record }) => {
        const { name, namespace, uid } = pod().metadata;
        const running = Object.entries(record.containers).filter(([, { current }]) => current?.state === 'running');
        const containers = running.map(([name, { current }]) => ({ name, image: current!.image, resources: {} }));
        return containers.length > 0 ? [{ metadata: { name, namespace, uid }, spec: { containers }, status: {} }] : [];
      });
      return json({ kind: 'PodList', apiVersion: 'v1', metadata: {}, items });
    }
    case '/pods': {
      const items = manager.all().map(({ pod, record }) => ({ ...pod(), ...(record.status ? { status: record.status } : {}) }));
      return json({ kind: 'PodList', apiVersion: 'v1', metadata: {}, items });
    }
    default:
      return undefined;
  }
}

const metrics = (text: string): NodeResponse => ({ contentType: 'text/plain; version=0.0.4; charset=utf-8', text });

function json(body: unknown): NodeResponse {
  return { contentType: 'application/json', text: JSON.stringify(body) };
}

/** The three metrics APIs of autoscalers. A story's load is shared by its running pods. Pure, except for the time. */
import { timestamp } from '../../../src/machinery/values/timestamps.ts';
import type { Json } from '../differential/servers.ts';
import type { Stage } from './stage.ts';

export const metricsVersions: Record<string, string> = {
  'metrics.k8s.io': 'v1beta1',
  'custom.metrics.k8s.io': 'v1beta2',
  'external.metrics.k8s.io': 'v1beta1',
};

/** Undefined while the story has no load. */
export function metricsOf(stage: Stage, group: string): Json {
  const { load, id: namespace } = stage;
  if (load === undefined) return undefined;

  const list = (kind: string, items: Json[]) => ({ apiVersion: `${group}/${metricsVersions[group]}`, kind, metadata: {}, items });
  const now = timestamp(Date.now());
  if (group === 'external.metrics.k8s.io') {
    return list('ExternalMetricValueList', [{ metricName: 'load', metricLabels: {}, timestamp: now, value: `${load}m` }]);
  }

  const running = stage.all('Pod').filter(({ metadata, status }) => status.phase === 'Running' && !metadata.deletionTimestamp);
  const names = running.map(({ metadata }) => metadata.name);
  const value = `${Math.floor(load / names.length)}m`;
  if (group === 'custom.metrics.k8s.io') {
    const described = names.map((name) => ({ apiVersion: 'v1', kind: 'Pod', namespace, name }));
    return list(
      'MetricValueList',
      described.map((describedObject) => ({ describedObject, metric: { name: 'load' }, timestamp: now, value })),
    );
  }

  const containers = [{ name: 'main', usage: { cpu: value } }];
  return list(
    'PodMetricsList',
    names.map((name) => ({
      metadata: { name, namespace },
      timestamp: now,
      window: `${stage.timing.windowSeconds}s`,
      containers,
    })),
  );
}

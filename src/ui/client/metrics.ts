/** The current CPU and memory usage of pods and nodes, as `kubectl top` shows it. */
import { useMemo } from 'preact/hooks';
import { quantityMilli, quantityValue } from '../../machinery/values/quantity.ts';
import type { Metadata } from './live.ts';
import { usePolled } from './polling.ts';

export interface Used {
  millicores: number;
  memoryBytes: number;
}

interface Measured {
  usage: { cpu: string; memory: string };
}

/** A node has `usage`, and a pod `containers`. */
interface Metrics extends Partial<Measured> {
  metadata: Pick<Metadata, 'namespace' | 'name'>;
  containers?: Measured[];
}

/** Each poll queries the agents of all listed pods or nodes. */
const pollIntervalMs = 15_000;
/** A longer list has no CPU and memory, since each refresh would cost the cluster too much. */
export const meteredRowsMax = 2_000;

export const metricsKey = ({ namespace = '', name }: Metrics['metadata']): string => `${namespace}/${name}`;

/** By `metricsKey`. An undefined `path` fetches nothing. */
export function useMetrics(path: string | undefined): { used: ReadonlyMap<string, Used>; failure: string | undefined } {
  const { result, failure } = usePolled<{ items: Metrics[] }>(path, pollIntervalMs);
  const used = useMemo(() => new Map(result?.items.map((item) => [metricsKey(item.metadata), usedBy(item)])), [result]);
  return { used, failure };
}

function usedBy({ usage, containers = [] }: Metrics): Used {
  const parts = usage ? [{ usage }] : containers;
  return {
    millicores: parts.reduce((sum, part) => sum + quantityMilli(part.usage.cpu), 0),
    memoryBytes: parts.reduce((sum, part) => sum + quantityValue(part.usage.memory), 0),
  };
}

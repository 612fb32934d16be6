/** The state of PVCs' volumes. */
import { useMemo } from 'preact/hooks';
import { type VolumeReport, type VolumeReports, volumesPath } from '../../machinery/volumes/volume-report.ts';
import { isLive } from './connection.ts';
import { usePolled } from './polling.ts';

export interface VolumeScope {
  namespace?: string | undefined;
  name?: string;
}

const pollIntervalMs = 5_000;

export const volumesPathOf = ({ namespace, name }: VolumeScope): string =>
  `${volumesPath}?${new URLSearchParams({ ...(namespace && { namespace }), ...(name && { name }) })}`;

/** An undefined `scope` fetches nothing. Nor does an outage: a node without a quorum reports the health that it last knew. */
export function useVolumes(scope: VolumeScope | undefined): { items: readonly VolumeReport[]; failure: string | undefined } {
  const { result, failure } = usePolled<VolumeReports>(scope && isLive.value ? volumesPathOf(scope) : undefined, pollIntervalMs);
  return useMemo(() => ({ items: result?.items ?? [], failure }), [result, failure]);
}

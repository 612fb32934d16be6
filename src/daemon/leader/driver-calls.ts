/** Forwards the controllers' calls to agents, and through them to CSI drivers and registries. */
import type { Api } from '../../api/types.ts';
import type { RelayedResponse } from '../../protocols/csi/relayed-calls.ts';
import type { LeaderCalls } from './controller-protocol.ts';

/** The agent enforces the call's own timeout. */
const marginMs = 5_000;
const listTimeoutMs = 10_000;
/** A registry may be slow, or queried several times, each time after its mirrors. */
const registryTimeoutMs = 120_000;

export function driverCalls(
  api: Pick<Api, 'callAgent'>,
): Pick<LeaderCalls, 'callDriver' | 'driverVolumesOn' | 'movedTags' | 'keepImages'> {
  return {
    async callDriver({ node, driver, name, request, timeoutMs }) {
      const path = `/csi/${encodeURIComponent(driver)}/${name}?timeoutMs=${timeoutMs}`;
      return (await api.callAgent({ nodeName: node, path, body: request, timeoutMs: timeoutMs + marginMs })) as RelayedResponse;
    },
    async driverVolumesOn(nodeName) {
      const response = await api.callAgent({ nodeName, path: '/csi', timeoutMs: listTimeoutMs });
      return (response as { volumes: Awaited<ReturnType<LeaderCalls['driverVolumesOn']>> }).volumes;
    },
    async keepImages({ node, images }) {
      const body = Buffer.from(JSON.stringify(images));
      const report = await api.callAgent({ nodeName: node, path: '/standby-images', body, timeoutMs: listTimeoutMs });
      return report as Awaited<ReturnType<LeaderCalls['keepImages']>>;
    },
    async movedTags({ node, namespace, name }) {
      const response = await api.callAgent({
        nodeName: node,
        path: `/moved-tags/${namespace}/${name}`,
        timeoutMs: registryTimeoutMs,
      });
      return response as Awaited<ReturnType<LeaderCalls['movedTags']>>;
    },
  };
}

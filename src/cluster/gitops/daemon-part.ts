/** Makes the daemon's parts for manifests: what follows this machine's folder, and what the leader does with all. */
import { readFile } from 'node:fs/promises';
import { objectOf } from '../../api/objects/stored-objects.ts';
import type { User } from '../../api/requests/user.ts';
import type { Api } from '../../api/types.ts';
import { pathsOf } from '../../config/config.ts';
import type { Clock } from '../../lib/clock.ts';
import { authenticatedGroup } from '../../machinery/access/credentials.ts';
import { EventRecorder } from '../../machinery/client/events.ts';
import type { KindDefinition } from '../../machinery/kind.ts';
import { secrets } from '../../machinery/resources.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { DaemonContext } from '../context.ts';
import type { FollowedSettings } from '../settings/node.ts';
import type { Cluster } from './applying.ts';
import { folderKeeper } from './folder-keeper.ts';
import { Repositories } from './git/repositories.ts';
import { HelmController } from './helm/controller.ts';
import { ManifestsKeeper } from './keeper.ts';
import { sandboxWith } from './programs/sandbox.ts';
import { toolsOf } from './tools.ts';

/** Whom the history of an object names. */
const user: User = { name: 'system:manifests', groups: ['system:masters', authenticatedGroup] };

interface Parts {
  api: Api;
  /** Decrypts and encrypts. */
  store: ClusterStore;
  shared: FollowedSettings;
}

/** The cluster as the leader's part sees it. */
export function clusterOf({ api, store, clock }: Pick<Parts, 'api' | 'store'> & { clock: Clock }): Cluster {
  return {
    client: (program) => api.client(user, program),
    suppose: (signal) => api.suppose(signal),
    kinds: () => api.kinds(),
    live({ resource: { group: served, resource }, namespace, name }) {
      // An old version may be served in another group than the one that the kind is stored in.
      const isMoved = ({ plural, versions }: KindDefinition) =>
        plural === resource && versions.some((one) => one.group === served);
      const group = api.kinds().find(isMoved)?.group ?? served;
      const record = store.local.get(`/registry/${group || 'core'}/${resource}/${namespace ? `${namespace}/` : ''}${name}`);
      return (
        record && {
          revision: record.modRevision,
          createRevision: record.createRevision,
          get object() {
            return objectOf(record);
          },
        }
      );
    },
    clock,
  };
}

export function manifestsParts(
  { config, clock, logger: all }: Pick<DaemonContext, 'config' | 'clock' | 'logger'>,
  { api, store, shared }: Parts,
) {
  const logger = all.child({ part: 'manifests' });
  const { nodeName, manifestsPath: folder } = config;
  const sandbox = sandboxWith(clock);
  return {
    folder: folderKeeper({ folder, nodeName, store, clock, logger }),
    /** The parts for one term. */
    leaderParts() {
      const repositories = new Repositories({
        configured: () => shared.now.manifests.repositories,
        secret: (namespace, name, signal) => api.client(user).get(secrets, name, { namespace, signal }),
        folder: pathsOf(config.dataDir).repositories,
        clock,
        logger,
      });
      const keeper = new ManifestsKeeper({
        store,
        cluster: clusterOf({ api, store, clock }),
        tools: (signal) => toolsOf(sandbox, api.client(user), signal),
        repositories,
        onChange(listener) {
          const ends = [
            repositories.onChange(listener),
            shared.onChange(() => {
              repositories.now();
              listener();
            }),
          ];
          return () => {
            for (const end of ends) end();
          };
        },
        settings: () => shared.now.manifests,
        events: new EventRecorder({ client: api.client(), component: 'kontiki-manifests', host: nodeName, clock, logger }),
        clock,
        logger,
      });
      const helm = new HelmController({
        client: api.client(),
        store: store.local,
        sandbox,
        kubeconfig: () => readFile(pathsOf(config.dataDir).kubeconfig, 'utf8'),
        events: new EventRecorder({ client: api.client(), component: 'kontiki-helm', host: nodeName, clock, logger }),
        clock,
        logger,
      });
      return [repositories, keeper, helm];
    },
  };
}

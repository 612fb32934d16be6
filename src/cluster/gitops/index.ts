/** GitOps: each control-plane node copies its manifests directory into the store. The leader applies those, Git repositories and HelmCharts. */

import { objectOf } from '../../api/objects/stored-objects.ts';
import type { User } from '../../api/requests/user.ts';
import type { Api } from '../../api/types.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { CrashGuard } from '../../lib/process/crash-guard.ts';
import { authenticatedGroup } from '../../machinery/access/credentials.ts';
import { EventRecorder } from '../../machinery/client/events.ts';
import { secrets } from '../../machinery/resources/resources.ts';
import { disabledBuiltIns } from '../../machinery/settings/built-ins.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { PartContext } from '../part.ts';
import type { SettingsWatcher } from '../settings/node.ts';
import type { Cluster } from './applying.ts';
import { pruneHandlers } from './calls.ts';
import type { DirectoryFs } from './directory.ts';
import { Repositories } from './git/repositories.ts';
import { HelmController } from './helm/controller.ts';
import { ManifestsReconciler } from './leader.ts';
import type { Access, GitSession } from './linux/git.ts';
import { directoryReconciler } from './node.ts';
import { type Programs, toolsOf } from './tools.ts';

export { scanDirectory } from './directory.ts';
export { failedHelmCharts, manifestStatus } from './report.ts';
export { skippedSourceName } from './skipped-sources.ts';

/** The user recorded in an object's history. */
const user: User = { name: 'system:manifests', groups: ['system:masters', authenticatedGroup] };

export interface GitopsPlatform {
  gitops: Programs & {
    fs: DirectoryFs;
    openGit(directory: string, access: Access): GitSession;
  };
}

/** The cluster interface for the leader's reconciler. */
export function clusterOf({ api, store }: { api: Api; store: ClusterStore }): Cluster {
  const record: Cluster['record'] = ({ resource: { group: served, resource }, namespace, name }) => {
    // An old version may be served in another group than the one that the kind is stored in.
    const kind = api.kinds().find(({ plural, versions }) => plural === resource && versions.some((one) => one.group === served));
    const group = kind?.group ?? served;
    return store.local.get(`/registry/${group || 'core'}/${resource}/${namespace ? `${namespace}/` : ''}${name}`);
  };
  return {
    client: (program) => api.client(user, program),
    openSandbox: (signal) => api.openSandbox(signal),
    kinds: () => api.kinds(),
    record,
    live(object) {
      const found = record(object);
      return found && objectOf(found);
    },
  };
}

export function gitopsPart(
  node: PartContext &
    GitopsPlatform & { api: Api; encryption: { store: ClusterStore }; shared: SettingsWatcher; crashGuard: CrashGuard },
) {
  const { api, shared, gitops, paths, crashGuard, host, clock } = node;
  const { store } = node.encryption;
  const { nodeName, manifestsPath: dir } = node.config;
  const logger = node.logger.child({ part: 'manifests' });
  const events = (component: string) => new EventRecorder({ client: api.client(), component, host: nodeName, clock, logger });
  const kubeconfig = async () => {
    const text = host.files.read(paths.kubeconfig);
    if (text === undefined) throw new NodeError('ProgramFailed', `${paths.kubeconfig} does not exist yet`);
    return text;
  };
  node.run(directoryReconciler({ fs: gitops.fs, dir, nodeName, store, clock, logger }));
  node.whileLeading(() => {
    const repositories = new Repositories({
      configured: () => shared.now.manifests.repositories,
      secret: (namespace, name, signal) => api.client(user).get(secrets, name, { namespace, signal }),
      openGit: (access) => gitops.openGit(paths.repositories, access),
      watch: [(listener) => shared.onChange(listener)],
      crashGuard,
      clock,
      logger,
    });
    const manifests = new ManifestsReconciler({
      store,
      cluster: clusterOf({ api, store }),
      tools: (signal) => toolsOf(gitops, api.client(user), clock, signal),
      repositories,
      watch: [(listener) => repositories.onChange(listener), (listener) => shared.onChange(listener)],
      settings: () => shared.now.manifests,
      events: events('kontiki-manifests'),
      crashGuard,
      clock,
      logger,
    });
    const isDisabled = () => disabledBuiltIns(shared.now.builtIns).includes('helm-controller');
    const helm = { isDisabled, client: api.client(), store: store.local, sandbox: gitops.sandbox, kubeconfig, clock, logger };
    return [
      repositories,
      manifests,
      new HelmController({ ...helm, crashGuard, kinds: () => api.kinds(), events: events('kontiki-helm') }),
    ];
  });
  return { handlers: pruneHandlers(store, clock) };
}

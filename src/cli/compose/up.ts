/** `kontiki compose up`. */
import { type AccessOptions, withApi } from '../client/api-access.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { converted, type Request, timeoutMsOf } from './compose-files.ts';
import { changeOf, type DeployOptions, type Plan, planDeployment } from './deploy.ts';
import { forwardedServices } from './published-ports.ts';
import { pruneBuiltImages } from './release-images.ts';
import { release } from './releases/release.ts';

interface UpOptions extends AccessOptions, DeployOptions {
  detach?: boolean;
  wait?: boolean;
}

export async function up(request: Request, options: UpOptions): Promise<void> {
  const limitMs = timeoutMsOf(options);
  const offline = converted(request);
  await withApi(options, async (api) => {
    const { project } = offline;
    const waiting = { health: !options.detach || options.wait === true, mustStayUp: true, limitMs, output: stdout };
    const awaited = options.forceRecreate ? [] : offline.awaitedServices;
    let plan: Plan | undefined;
    try {
      await release({ ...waiting, api, project, awaited, planned: offline.objects }, async () => {
        plan = await planDeployment(api, offline, request, options);
        return { ...(await changeOf(api, plan, options, waiting)), description: ['up', ...request.services].join(' ') };
      });
    } finally {
      if (plan) await pruneBuiltImages(api, project, plan.found.objects);
    }

    for (const name of await forwardedServices(api, plan!.found)) {
      const fix = `kubectl patch service ${name} -n ${api.namespace} -p '{"spec": {"externalTrafficPolicy": "Local"}}'`;
      stderr.write(`${name}: an address of a node without the pod hides clients' IP addresses; to close those: ${fix}\n`);
    }
  });
}

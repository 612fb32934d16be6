/** `kontiki compose up`, and the release that `run` needs. */
import type { Converted } from '../../compose/convert.ts';
import { type Plan, planDeployment } from '../../compose-engine/planning/plan.ts';
import { pullImages } from '../../compose-engine/planning/pull.ts';
import { inspectionMsMin } from '../../compose-engine/project/image-inspection.ts';
import { forwardedServices, publishedAddresses } from '../../compose-engine/project/published-ports.ts';
import { type ChangeOptions, changeOf } from '../../compose-engine/releases/change.ts';
import { importedImagesIn } from '../../compose-engine/releases/records.ts';
import { release } from '../../compose-engine/releases/release.ts';
import { listed } from '../../machinery/values/words.ts';
import type { AccessOptions } from '../client/api-access.ts';
import { interruptible } from '../terminal/interruption.ts';
import { stderr } from '../terminal/streams.ts';
import { type BuildOptions, provideImages } from './build.ts';
import { converted, type Request, timeoutMsOf } from './compose-files.ts';
import { notesText } from './compose-text.ts';
import { pruneBuiltImages } from './release-images.ts';
import { type CliSession, withSession } from './session.ts';

export interface DeployOptions extends BuildOptions, ChangeOptions {
  forceRecreate?: boolean;
  isolate?: boolean;
  rollback?: boolean;
  pull?: 'always' | 'missing';
  timeout: string;
}

interface Purpose {
  description: string;
  health: boolean;
  awaited: readonly string[];
  /** Narrows what is deployed. */
  select?(found: Converted): Converted;
}

export async function up(request: Request, options: AccessOptions & DeployOptions & { detach?: boolean }): Promise<void> {
  timeoutMsOf(options);
  const offline = converted(request);
  const health = !options.detach || options.wait === true;
  const purpose = {
    description: ['up', ...request.services].join(' '),
    health,
    awaited: options.forceRecreate ? [] : offline.awaitedServices,
  };

  await withSession(options, async (api) => {
    const { found } = await deploy(api, request, offline, options, purpose);
    for (const name of await forwardedServices(api, found)) {
      const fix = `kubectl patch service ${name} -n ${api.namespace} -p '{"spec": {"externalTrafficPolicy": "Local"}}'`;
      stderr.write(`${name}: an address of a node without the pod hides clients' IP addresses; to close those: ${fix}\n`);
    }
    for (const { service, addresses } of await publishedAddresses(api, found.objects))
      api.reporter.info(`${service} is published at ${listed(addresses)}`);
  });
}

export async function deploy(api: CliSession, request: Request, offline: Converted, options: DeployOptions, purpose: Purpose) {
  const { project } = offline;
  const { description, health, awaited, select = (found) => found } = purpose;
  const limitMs = timeoutMsOf(options);
  const imagesMs = Math.max(limitMs, inspectionMsMin);
  let pinned = new Map<string, string>();
  let plan: Plan | undefined;

  return interruptible(async (signal) => {
    try {
      await release(
        { api, project, limitMs, signal, awaited, planned: offline.objects, rollback: options.rollback },
        async (records) => {
          pinned = await provideImages(api, offline, options, imagesMs);
          if (options.pull === 'always') await pullImages(api, offline, pinned, imagesMs);
          plan = await planDeployment(
            api,
            { ...options, ...request, convert: (more) => converted(request, more) },
            pinned,
            imagesMs,
          );

          const waiting = { health, mustStayUp: true, limitMs };
          return { ...(await changeOf(api, { ...plan, found: select(plan.found) }, options, waiting, records)), description };
        },
      );
      return { found: plan!.found, wasSignalled: signal.aborted };
    } finally {
      // An unset variable may be the cause. Notes on services would mislead, since they lack what the images say.
      if (!plan) stderr.write(notesText({ notes: offline.notes.filter(({ of }) => !of.startsWith('services.')) }));
      if (!plan && pinned.size > 0) await pruneBuiltImages(api, project, [...pinned.values()]);
      // `run` has yet to start its image.
      if (plan && !purpose.select) await pruneBuiltImages(api, project, importedImagesIn(plan.found.objects));
    }
  });
}

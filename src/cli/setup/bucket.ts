/** The settings of a bucket for `kontiki setup backups`, and their check on the nodes. */
import type { TargetAdvice, TargetSettings } from '../../backup/target.ts';
import { savesVolumes } from '../../cluster/backup/cli.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { type Clock, systemClock, timeoutSignal } from '../../lib/time/clock.ts';
import { whyEndpointIsRefused } from '../../machinery/settings/s3-endpoint.ts';
import type { Api } from '../client/api-access.ts';
import { callApi } from '../client/cluster-call.ts';
import { TargetRelay } from '../recovery/target-relay.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { type Ask, required } from './answers.ts';
import type { Settings } from './changes.ts';

export interface BucketOptions {
  endpoint?: string;
  region?: string;
}

type StoredBackup = NonNullable<Settings['spec']>['backup'];

/** A backup waits minutes for a silent S3 server. Here the address is more likely wrong, so the command fails. */
const bucketTimeoutMs = 12_000;

/** The changes of `backup.s3`. `named` is the command's argument. */
export async function askBucket(ask: Ask, named: string | undefined, present: StoredBackup, options: BucketOptions) {
  // Other commands read these variables, but the nodes do not have them. Stored settings may belong to another server.
  const usesShell = named !== undefined && named !== present?.to && (options.endpoint ?? present?.s3?.endpoint) === undefined;
  const env = usesShell ? process.env : {};
  const endpoint = options.endpoint ?? (env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL);
  const refusal = whyEndpointIsRefused(endpoint);
  if (refusal) throw usageError(`the endpoint ${refusal}`);
  const region = options.region ?? (present?.s3?.region ? undefined : env.AWS_REGION || env.AWS_DEFAULT_REGION);
  const given = { ...(endpoint && { endpoint }), ...(region && { region }) };

  const hasKeys = (present?.s3?.accessKeyId ?? present?.s3?.credentialsFile) !== undefined;
  const accessKeyId = named && (await ask(hasKeys ? 'Access key ID (Enter keeps the current one)' : 'Access key ID'));
  if (!accessKeyId) return endpoint || region ? given : undefined;
  return { ...given, accessKeyId, secretAccessKey: await required(ask, 'Secret access key') };
}

/**
 * Each control-plane node writes a file, since only a node knows its own keys, CAs and routes. Returns warnings. Throws if the
 * node `first`, or one with volumes, cannot use the bucket.
 */
export async function checkBucket(api: Api, place: TargetSettings, first: string | undefined, clock: Clock = systemClock) {
  const main = await TargetRelay.open(api, first);
  const advice = await examine(main, place, clock);
  const warnings = advice.map(({ message, fix }) => `${message}: ${fix}`);

  const others = (await callApi(api, 'GET /members', [])).filter(
    ({ name, role, witness }) => name !== main.description.nodeName && !witness && !['client', 'joining'].includes(role),
  );
  const check = async (name: string): Promise<string[]> => {
    const opening = abortable(TargetRelay.open(api, name), timeoutSignal(clock, bucketTimeoutMs));
    const relay = await opening.catch(errorMessage);
    if (typeof relay === 'string') return [`${name} was not checked: ${relay}`];
    if (relay.description.isFromFile) return [];

    try {
      await examine(relay, place, clock);
      return [];
    } catch (error) {
      if (await savesVolumes(api.client, name, true)) throw error;
      return [`${name} cannot make backups: ${errorMessage(error)}`];
    }
  };
  return [...warnings, ...(await Promise.all(others.map(({ name }) => check(name)))).flat()];
}

async function examine(relay: TargetRelay, place: TargetSettings, clock: Clock): Promise<TargetAdvice[]> {
  const { nodeName } = relay.description;
  const timeout = timeoutSignal(clock, bucketTimeoutMs);
  try {
    return await abortable(relay.examine(place, timeout), timeout);
  } catch (error) {
    if (timeout.aborted) {
      const fix = 'check the host and port of --endpoint, and the firewalls between the nodes and that host';
      throw commandFailed(
        `on ${nodeName}: ${place.s3.endpoint ?? place.to} did not respond within ${bucketTimeoutMs / 1_000} s: ${fix}`,
        error,
      );
    }
    if (errorCode(error) !== 'NoCredentials') throw error;

    // The keys of a shell are often an administrator's, which must not reach the nodes unasked.
    const pipe = `printf '%s\\n' "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" | kontiki setup backups ${place.to} …`;
    const fix = `the nodes do not get this shell's variables. Type the keys at a terminal, or run: ${pipe}`;
    throw commandFailed(`${nodeName} has no keys for ${place.to}, so nothing was changed: ${fix}`, error);
  }
}

/**
 * Gets a container's image by its pull policy, with Kubernetes' reasons, messages and events. One for each pod; the image store shares
 * pulls between pods.
 */

import {
  type Image,
  ImageError,
  type ImageStore,
  isImageError,
  type Keyring,
  type PulledImage,
  parseReference,
  pullProgressText,
  type ReadStandIn,
} from '../../../images/index.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { periodLeftMs } from '../../../lib/time/stored-time.ts';
import type { Pod, Secret } from '../../../machinery/kinds/types.ts';
import { runtimeOperation } from '../../../machinery/metrics/agent-metrics.ts';
import { requiredDigests } from '../../../machinery/pods/image-digests.ts';
import { namespaceOfImage } from '../../../machinery/pods/imported-images.ts';
import type { PodEvents } from '../../../machinery/pods/pod-events.ts';
import { revisionOwnerOf } from '../../../machinery/pods/stored-images.ts';
import { goDuration } from '../../../machinery/values/duration.ts';
import { listed, withoutPeriod } from '../../../machinery/values/words.ts';
import { type BackOff, backOffMaxMs, backOffRemainingMs, raiseBackOff } from '../../pod-facts/back-off.ts';
import { ContainerWaiting } from './container-waiting.ts';
import { pullFailure } from './pull-failure.ts';
import { pullCredentials } from './pull-secrets.ts';

/** The images that the node keeps for pods that may move to it. */
export interface Standby {
  isKeptFor(namespace: string | undefined, reference: string): boolean;
  /** Their fetches give way to this pull. */
  yieldTo<T>(reference: string, pulling: Promise<T>): Promise<T>;
}

export interface ImagePullerOptions {
  images: ImageStore;
  standby?: Standby | undefined;
  readStandIn: ReadStandIn;
  /** A Secret from the pod's namespace. */
  secret: (name: string) => Secret | undefined;
  events: PodEvents;
  clock: Clock;
}

/** An image for a container or a volume. */
export interface WantedImage {
  reference: string;
  /** The default depends on the tag. */
  policy: string | undefined;
  /** The part of the pod that needs it, for events. Default: the whole pod. */
  fieldPath?: string;
  /** The container that needs it, unless that only restarts. */
  firstRunOf?: string | undefined;
}

interface Failure extends BackOff {
  failedAtMs: number;
  /** The delay that the registry requests, limited by the longest back-off. */
  retryAfterMs: number;
  reason: string;
  message: string;
}

/** The waiting reasons of a container without its image. */
const reasons = { pull: 'ErrImagePull', backOff: 'ImagePullBackOff', never: 'ErrImageNeverPull' };
export const isAboutImage = (reason: string): boolean => Object.values(reasons).includes(reason);

/** A pull with this error will probably fail again, but is retried by its back-off. */
const retryNeverMs = 60_000;
/** The interval of events about a long pull. */
const progressMs = 10_000;
/** How long a pod that has moved to its standby image waits for the registry to check a tag. */
const standbyTimeoutMs = 2_000;

export class ImagePuller {
  readonly #options: ImagePullerOptions;
  readonly #failures = new Map<string, Failure>();
  /** The pod's further containers do not wait for these again. */
  readonly #unavailableRegistries = new Set<string>();

  constructor(options: ImagePullerOptions) {
    this.#options = options;
  }

  /** Rejects with ContainerWaiting when the image is not available now. */
  async ensure(pod: Pod, wanted: WantedImage, signal: AbortSignal): Promise<Image> {
    const { reference, fieldPath } = wanted;
    const { images, standby, events, clock } = this.#options;
    const secretNames = secretNamesOf(pod);
    const keyring = keyringOf(secretNames.map(this.#options.secret), reference);
    const policy = pullPolicyOf(reference, wanted.policy);
    const refusal = foreignImageError(pod.metadata.namespace, reference);
    const found = policy === 'Always' || refusal ? undefined : await this.#find(reference, pod, fieldPath);
    // The pod was created because the tag has moved, so the previous digest does not satisfy it.
    const trackedDigest = policy === 'Never' ? undefined : requiredDigests(pod)[reference];
    const present = trackedDigest === undefined || found?.digests.includes(trackedDigest) ? found : undefined;
    // A pod that may not pull an image must not run it just because another pod has pulled it here.
    if (present && images.isOpenTo(present, reference, keyring)) {
      const message = `Container image "${reference}" already present on machine and can be accessed by the pod`;
      events.record(pod, 'Normal', 'Pulled', message, fieldPath);
      return present;
    }
    if (policy === 'Never') {
      const why = present
        ? 'is present with pull policy of Never but does not have the proper credentials to access the image'
        : 'is not present with pull policy of Never';
      const message = `Container image "${reference}" ${why}`;
      events.record(pod, 'Warning', 'ErrImageNeverPull', message, fieldPath);
      events.record(pod, 'Warning', 'Failed', 'Error: ErrImageNeverPull', fieldPath);
      throw new ContainerWaiting(reasons.never, message, clock.wallMs() + retryNeverMs);
    }
    const failure = this.#failures.get(reference);
    if (failure) this.#checkBackOff(pod, reference, failure, fieldPath);
    if (refusal) throw this.#failed(pod, reference, refusal, fieldPath);
    const startMs = clock.monotonicMs();
    events.record(pod, 'Normal', 'Pulling', `Pulling image "${reference}"`, fieldPath);
    try {
      const image = await this.#withStandbyTimeout(pod, wanted, async (timeout) => {
        const pull = (pointsTo: string | undefined) => {
          const options = { ...timeout, ...(pointsTo && { pointsTo }) };
          const pulling = runtimeOperation('pull_image', () => images.pull(reference, keyring, signal, options));
          return this.#withProgress(pod, reference, fieldPath, standby?.yieldTo(reference, pulling) ?? pulling);
        };
        const pulled = await pull(trackedDigest);
        const required = policy === 'Always' ? await this.#checkStandIn(pod, wanted, pulled, signal) : undefined;
        return required && !pulled.digests.includes(required) ? pull(required) : pulled;
      });

      const took = goDuration(BigInt(Math.round(clock.monotonicMs() - startMs)) * 1_000_000n);
      const pulled = `Successfully pulled image "${reference}" in ${took} (${took} including waiting). Image size: ${image.sizeBytes} bytes.`;
      const why = whyUnchecked(reference, image);
      const unchecked = why === undefined ? undefined : ({ type: 'tag-unchecked', image: reference, why } as const);
      events.record(pod, 'Normal', 'Pulled', [pulled, ...originText(image)].join(' '), fieldPath, unchecked);
      this.#failures.delete(reference);
      return image;
    } catch (error) {
      signal.throwIfAborted();
      this.#reportMissingSecrets(pod, secretNames);
      // This only refines the advice, so the pull's error is the one to report.
      const isCopyPrivate = await this.#isCopyPrivate(reference, keyring).catch(() => false);
      throw this.#failed(pod, reference, error, fieldPath, isCopyPrivate ? { isCopyPrivate } : {});
    }
  }

  /**
   * A failover does not wait long for the registry. If no stored image may stand in, as in a rollout, the pod waits after all.
   * So does a pod without a revision, which may have been created to get a newer image.
   */
  async #withStandbyTimeout(
    pod: Pod,
    { reference, firstRunOf }: WantedImage,
    pull: (timeout: { registryTimeoutMs?: number }) => Promise<PulledImage>,
  ): Promise<PulledImage> {
    const isKept = this.#options.standby?.isKeptFor(pod.metadata.namespace, reference);
    if (!isKept || firstRunOf === undefined || !revisionOwnerOf(pod)) return pull({});

    const { domain } = parseReference(reference);
    try {
      const image = await pull({ registryTimeoutMs: this.#unavailableRegistries.has(domain) ? 0 : standbyTimeoutMs });
      if (image.origin?.away) this.#unavailableRegistries.add(domain);
      return image;
    } catch (error) {
      if (!isImageError(error, 'ImagePull') || !error.fields.isAway) throw error;
      return pull({});
    }
  }

  /**
   * A rollout must not complete with an image that may be outdated. Rejects if no stored image may stand in for the tag. Returns the
   * digest if only one may.
   */
  async #checkStandIn(pod: Pod, wanted: WantedImage, image: PulledImage, signal: AbortSignal): Promise<string | undefined> {
    const { reference, fieldPath, firstRunOf: container } = wanted;
    const why = whyUnchecked(reference, image);
    if (why === undefined || image.origin?.isImported || container === undefined || !revisionOwnerOf(pod)) return undefined;

    const { namespace, name } = pod.metadata;
    const { isRefused, required } = await this.#options.readStandIn({ pod: `${namespace}/${name}`, container }, signal);
    // The digest is that of the container's own image, and a volume has no field path.
    if (!isRefused) return fieldPath && required;

    const message = `${withoutPeriod(why)}. The stored image may be outdated, and is used only for a revision that has run`;
    throw new ImageError('ImagePull', message, { reference, isAway: true });
  }

  async #isCopyPrivate(reference: string, keyring: Keyring | undefined): Promise<boolean> {
    const { images } = this.#options;
    const copy = await images.find(reference);
    return copy !== undefined && !images.isOpenTo(copy, reference, keyring);
  }

  /** The tag's current digest, resolved with the pod's pull credentials. See ImageStore. */
  tagDigest(pod: Pod, reference: string, signal: AbortSignal): Promise<string> {
    const refusal = foreignImageError(pod.metadata.namespace, reference);
    if (refusal) return Promise.reject(refusal);

    const keyring = keyringOf(secretNamesOf(pod).map(this.#options.secret), reference);
    return this.#options.images.tagDigest(reference, keyring, signal);
  }

  /** Reports the progress of a large image. */
  async #withProgress<T>(pod: Pod, reference: string, fieldPath: string | undefined, pulling: Promise<T>): Promise<T> {
    const { images, events, clock } = this.#options;
    let reportedBytes = 0;
    const reportProgress = () => {
      const found = images.progress(reference);
      if (found) {
        const progress = found.arrivedBytes === reportedBytes ? { ...found, isStalled: true as const } : found;
        reportedBytes = found.arrivedBytes;

        const message = `Pulling image "${reference}": ${pullProgressText(progress)}`;
        events.record(pod, 'Normal', 'Pulling', message, fieldPath, { type: 'pull-progress', image: reference, ...progress });
      }
      timer = clock.setTimer(progressMs, reportProgress);
    };
    let timer = clock.setTimer(progressMs, reportProgress);
    try {
      return await pulling;
    } finally {
      timer.cancel();
    }
  }

  /** Only after a failure: many pods list secrets that they do not need. */
  #reportMissingSecrets(pod: Pod, secretNames: readonly string[]): void {
    const missing = secretNames.filter((name) => !this.#options.secret(name));
    if (missing.length === 0) return;
    const message = `Unable to retrieve some image pull secrets (${missing.join(', ')}); attempting to pull the image may not succeed.`;
    this.#options.events.record(pod, 'Warning', 'FailedToRetrieveImagePullSecret', message);
  }

  async #find(reference: string, pod: Pod, fieldPath: string | undefined): Promise<Image | undefined> {
    try {
      return await this.#options.images.find(reference);
    } catch (error) {
      if (isImageError(error, 'InvalidImageName')) throw this.#failed(pod, reference, error, fieldPath);
      throw error;
    }
  }

  #checkBackOff(pod: Pod, reference: string, failure: Failure, fieldPath: string | undefined): void {
    const { clock, events } = this.#options;
    const { failedAtMs, retryAfterMs } = failure;
    const nowMs = clock.wallMs();
    const remainingMs = Math.max(
      backOffRemainingMs(failure, failedAtMs, nowMs),
      Math.min(periodLeftMs(failedAtMs, retryAfterMs, nowMs), retryAfterMs),
    );
    if (remainingMs <= 0) return;
    const message = `Back-off pulling image "${reference}"`;
    events.record(pod, 'Normal', 'BackOff', message, fieldPath);
    events.record(pod, 'Warning', 'Failed', 'Error: ImagePullBackOff', fieldPath);
    throw new ContainerWaiting(reasons.backOff, `${message}: ${failure.reason}: ${failure.message}`, nowMs + remainingMs);
  }

  #failed(
    pod: Pod,
    reference: string,
    error: unknown,
    fieldPath: string | undefined,
    copy: { isCopyPrivate?: true } = {},
  ): ContainerWaiting {
    const { clock, events } = this.#options;
    const nowMs = clock.wallMs();
    if (isImageError(error, 'InvalidImageName')) {
      const message = `Failed to apply default image tag "${reference}": ${error.message}`;
      events.record(pod, 'Warning', 'InspectFailed', message, fieldPath);
      events.record(pod, 'Warning', 'Failed', 'Error: InvalidImageName', fieldPath);
      return new ContainerWaiting('InvalidImageName', message, nowMs + retryNeverMs);
    }
    const reason = reasons.pull;
    const message = errorMessage(error);
    const secrets = new Map(secretNamesOf(pod).map((name) => [name, this.#options.secret(name)]));
    const finding = { ...pullFailure(reference, error, secrets), ...copy };
    events.record(pod, 'Warning', 'Failed', `Failed to pull image "${reference}": ${message}`, fieldPath, finding);
    events.record(pod, 'Warning', 'Failed', `Error: ${reason}`, fieldPath);
    const before = this.#failures.get(reference) ?? {};
    const requested = isImageError(error, 'ImagePull') ? Number(error.fields.retryAfterMs ?? 0) : 0;
    const retryAfterMs = Math.min(requested, backOffMaxMs);
    this.#failures.set(reference, { ...raiseBackOff(before, nowMs, nowMs), failedAtMs: nowMs, retryAfterMs, reason, message });
    // A retry during the back-off waits for the back-off instead.
    return new ContainerWaiting(reason, message, nowMs + 1_000);
  }
}

/** An image that was imported into a namespace is private to it. */
export function foreignImageError(namespace: string | undefined, reference: string): ImageError | undefined {
  const owner = namespaceOfImage(reference);
  if (owner === undefined || owner === namespace) return undefined;

  const fix = `import it with kontiki image import -n ${namespace}`;
  return new ImageError('ImagePull', `only pods in namespace ${owner} may run this image: ${fix}`, { reference });
}

/** Undefined if the registry has resolved the tag. A digest cannot be outdated. */
const whyUnchecked = (reference: string, { origin }: PulledImage) => (reference.includes('@') ? undefined : origin?.away);

/** Empty for an image that came only from its registry. */
function originText({ origin }: PulledImage): string[] {
  if (!origin) return [];
  const { nodes, fromRegistry, away } = origin;
  const sources = [...nodes, ...(fromRegistry ? ['its registry'] : [])];
  const from = sources.length > 0 ? `Pulled from ${listed(sources)}.` : 'The image was already on this node.';
  return away === undefined ? [from] : [from, `Could not check for a newer image: ${withoutPeriod(away)}.`];
}

const secretNamesOf = ({ spec }: Pod) => (spec?.imagePullSecrets ?? []).map(({ name = '' }) => name);

/** The store reports malformed names. */
function keyringOf(secrets: (Secret | undefined)[], reference: string): Keyring | undefined {
  try {
    return pullCredentials(secrets, parseReference(reference));
  } catch (error) {
    if (isImageError(error, 'InvalidImageName')) return undefined;
    throw error;
  }
}

/** The given policy, or the tag's default. */
export function pullPolicyOf(reference: string, given: string | undefined): string {
  return given || (/:[^/]+$/.test(reference) && !reference.endsWith(':latest') ? 'IfNotPresent' : 'Always');
}

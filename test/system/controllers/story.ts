/** The verbs of stories. Each acts on both clusters, waits until they have settled, and compares them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isFinished } from '../../../src/controllers/pod-state.ts';
import { gapMsMax } from '../../../src/controllers/restarts.ts';
import { poll } from '../../../src/lib/async/poll.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { DeleteOptions } from '../../../src/machinery/client/client.ts';
import type { Json } from '../differential/servers.ts';
import { divergence, resynced, withoutKnownLines } from './exceptions.ts';
import type { Kontiki } from './kontiki.ts';
import type { PodAction, Stage, Timing } from './stage.ts';
import { type Difference, describePod, differenceOf, isEmpty, viewOf } from './view.ts';

export interface Pace {
  /** The clusters have settled when they agree, and this many polls in a row saw no activity. */
  quietPolls: number;
  /** They differ when they have not agreed for this long. It is longer than two periods of an autoscaler. */
  timeoutMs: number;
}

const pollMs = 60;

export class Story {
  readonly steps: string[] = [];
  /** The exceptions that applied. */
  readonly rows = new Set<string>();
  /** The first difference that no exception explains. */
  unexplained: Difference | undefined;
  /** The steps after which both clusters agreed. */
  compared = 0;
  readonly #kontiki: Kontiki;
  /** Undefined once the clusters have diverged. The story goes on, since Kontiki must still keep its own rules. */
  #kubernetes: Stage | undefined;
  readonly #pace: Pace;
  #failover: 'before' | 'during' | undefined;

  constructor(kontiki: Kontiki, kubernetes: Stage, pace: Pace) {
    this.#kontiki = kontiki;
    this.#kubernetes = kubernetes;
    this.#pace = pace;
  }

  /** The namespace, and the prefix of all names outside it. */
  get id(): string {
    return this.#kontiki.stage.id;
  }

  get hasDiverged(): boolean {
    return this.#kubernetes === undefined;
  }

  create(...objects: Json[]): Promise<void> {
    return this.#act(`create ${JSON.stringify(objects)}`, async (stage) => {
      for (const object of objects) await stage.create(object);
    });
  }

  patch(kind: string, path: string, body: Json): Promise<void> {
    return this.#act(`patch ${kind} ${path} ${JSON.stringify(body)}`, (stage) => stage.patch(kind, path, body));
  }

  /** Changes the spec of the object `web`. */
  change(kind: string, spec: Json): Promise<void> {
    return this.patch(kind, 'web', { spec });
  }

  roll(kind: string, version: string, spec?: Json): Promise<void> {
    return this.change(kind, { template: { metadata: { labels: { version } } }, ...spec });
  }

  delete(kind: string, name: string, policy: DeleteOptions['propagationPolicy'] = 'Background'): Promise<void> {
    return this.#act(`delete ${kind} ${name} ${policy}`, (stage) => stage.delete(kind, name, policy));
  }

  /** Lets timers expire. */
  wait(seconds: number): Promise<void> {
    return this.#act(`wait ${seconds}`, () => sleep(seconds * 1000));
  }

  /** Sets what the metrics APIs report, and waits for the autoscalers' next look. */
  load(milli: number | undefined): Promise<void> {
    return this.#act(`load ${milli}`, (stage) => {
      stage.load = milli;
      return sleep(15_000);
    });
  }

  timing(timing: Partial<Timing>): Promise<void> {
    return this.#act(`timing ${JSON.stringify(timing)}`, async (stage) => void Object.assign(stage.timing, timing));
  }

  /** Kontiki has no leader while the next step is written, or loses it right afterwards. Kubernetes keeps running. */
  failover(when: 'before' | 'during'): void {
    this.#failover = when;
  }

  /**
   * Acts on the live pods whose description matches: on all, or on the one at `position` (0 to 1). It takes one pod at a time, since
   * the clusters would otherwise see the changes in different batches.
   */
  async pods(action: PodAction, pattern = /./, position?: number): Promise<void> {
    const isDue = (pod: Json) => (action === 'reap' ? isTerminating(pod) : isLive(pod));
    const due = (stage: Stage) => stage.all('Pod').filter(isDue);
    const matching = due(this.#kontiki.stage)
      .map(describePod)
      .filter((text) => pattern.test(text))
      .sort();
    const chosen = position === undefined ? matching : matching.slice(Math.floor(position * matching.length)).slice(0, 1);

    for (const text of chosen) {
      await this.#act(`${action} ${text}`, async (stage) => {
        const pod = due(stage).find((each) => describePod(each) === text);
        if (pod) await stage.actOn(pod, action);
        // Lets this timer expire, which would look like rest and join two deletions into one restart.
        if (action === 'delete' && stage.all('ControllerRevision').length > 1) await sleep(gapMsMax);
      });
    }
  }

  deleteAllPods(): Promise<void> {
    return this.#act('delete all pods', async (stage) => {
      await Promise.all(stage.all('Pod').map((pod) => stage.actOn(pod, 'delete')));
    });
  }

  ready(): Promise<void> {
    return this.pods('ready', /Pending|Unready/);
  }

  /** Ends the terminating pods, as their kubelets would. */
  reap(): Promise<void> {
    return this.pods('reap');
  }

  /** Compares on which nodes the pod fits. */
  async feasible(pod: Json): Promise<void> {
    this.#failover = undefined;
    for (const index of this.#kontiki.stage.all('Node').keys()) {
      await this.#act(`try on n${index} ${JSON.stringify(pod)}`, (stage) => stage.tryOn(pod, `n${index}`));
    }
  }

  /** Does what a storage driver has been asked to do: it creates, grows and deletes volumes. */
  async driver(): Promise<void> {
    const { stage } = this.#kontiki;
    const sorted = (kind: string) => stage.all(kind).sort((a, b) => a.metadata.name.localeCompare(b.metadata.name));

    for (const { metadata, spec, status } of sorted('PersistentVolume')) {
      const isReleased = status.phase === 'Released' && spec.persistentVolumeReclaimPolicy === 'Delete';
      if (isReleased) await this.delete('PersistentVolume', metadata.name);
    }
    for (const { metadata, spec, status } of sorted('PersistentVolumeClaim')) {
      const { name, annotations, deletionTimestamp } = metadata;
      const isRequested = !spec.volumeName && annotations?.['volume.kubernetes.io/storage-provisioner'] && !deletionTimestamp;
      const isSmall = status.phase === 'Bound' && status.capacity.storage !== spec.resources.requests.storage;
      if (isRequested) await this.#act(`provision ${name}`, (each) => each.provision(name));
      else if (isSmall) await this.#act(`resize ${name}`, (each) => each.resize(name));
    }
  }

  /** A last, longer look, for what Kubernetes does late. */
  end(): Promise<void> {
    return this.#settle(4 * this.#pace.quietPolls);
  }

  /** A controller that is only late breaks no rule, so objects get as long to be acted on as the clusters get to agree. */
  async brokenRules(): Promise<string[]> {
    const { rules } = this.#kontiki;
    const waiting = () => rules.unexplained(Date.now());
    await poll({ clock: systemClock, intervalMs: pollMs, timeoutMs: this.#pace.timeoutMs }, () => waiting().length === 0);
    return [...rules.violations, ...waiting()];
  }

  async #act(step: string, action: (stage: Stage) => Promise<void>): Promise<void> {
    const failover = this.#failover;
    this.#failover = undefined;
    this.steps.push(failover ? `failover ${failover}: ${step}` : step);

    const { stage, changeLeader } = this.#kontiki;
    const onKontiki = async () => {
      if (failover === 'before') return changeLeader(() => action(stage));
      await action(stage);
      if (failover === 'during') await changeLeader();
    };
    await Promise.all([onKontiki(), this.#kubernetes && action(this.#kubernetes)]);
    await this.#settle(this.#pace.quietPolls);
  }

  async #settle(quietPolls: number): Promise<void> {
    const { timeoutMs } = this.#pace;
    const beganMs = Date.now();
    let isResynced = false;
    for (;;) {
      await this.#quiet(quietPolls, beganMs + timeoutMs);
      if (!this.#kubernetes) return;

      const { difference, rows, row } = this.#compare(this.#kubernetes);
      if (isEmpty(difference)) {
        for (const each of isResynced ? [...rows, resynced.row] : rows) this.rows.add(each);
        this.compared++;
        return;
      }

      // Kubernetes may only be late, so even a known difference must last for a while.
      const waitedMs = Date.now() - beganMs;
      if (waitedMs > (row ? timeoutMs / 4 : timeoutMs)) {
        if (row) this.rows.add(row);
        else this.unexplained = difference;
        this.#kubernetes = undefined;
        return;
      }
      if (!isResynced && waitedMs > timeoutMs / 10) isResynced = await this.#kubernetes.touch(resynced.kinds);
    }
  }

  /** Actions come first, since a status follows from them. `rows` explain lines that were left out, and `row` the rest. */
  #compare(kubernetes: Stage): { difference: Difference; rows: string[]; row?: string } {
    const { stage } = this.#kontiki;
    const context = { objects: [...stage.objects.values()], steps: this.steps };
    const ours = viewOf(context.objects, stage.notes);
    const theirs = viewOf(kubernetes.objects.values(), kubernetes.notes);

    const actions = withoutKnownLines(differenceOf(ours.actions, theirs.actions), context);
    if (!isEmpty(actions.difference)) return { ...actions, row: divergence(actions.difference, context) };

    const status = withoutKnownLines(differenceOf(ours.status, theirs.status), context);
    return { difference: status.difference, rows: [...actions.rows, ...status.rows] };
  }

  /** Counts polls instead of time, so that a stall of this process does not look like rest. */
  async #quiet(polls: number, untilMs: number): Promise<void> {
    const activity = () => this.#kontiki.stage.activity + (this.#kubernetes?.activity ?? 0);
    let quiet = 0;
    do {
      const before = activity();
      await sleep(pollMs);
      quiet = activity() === before ? quiet + 1 : 0;
    } while (quiet < polls && Date.now() < untilMs);
  }
}

const isLive = (pod: Json) => pod.spec.nodeName && !isFinished(pod) && !pod.metadata.deletionTimestamp;
const isTerminating = ({ metadata }: Json) => metadata.deletionTimestamp && metadata.deletionGracePeriodSeconds > 0;

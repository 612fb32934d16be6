/** Advances orders one step at a time. Each step is stored before the next one, so any leader can continue. */
import { KeyedMutex } from '../../lib/async/keyed-mutex.ts';
import { errorMessage } from '../../lib/errors.ts';
import { periodLeftMs } from '../../lib/time/stored-time.ts';
import { signingRequest } from '../../machinery/access/signing-request.ts';
import type { EventRecorder } from '../../machinery/client/events.ts';
import { splitKey } from '../../machinery/client/informer.ts';
import type { Secret } from '../../machinery/kinds/types.ts';
import { orderWindowMs } from '../../machinery/network/acme-limits.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import { bindingAnnotation, usesDns, type WantedCertificate } from '../../routing/ingress/acme.ts';
import {
  acmeNamespace,
  type HttpAttempt,
  type Issued,
  type Order,
  orderIn,
  orderLabel,
  orderName,
  shortDigest,
  textIn,
} from '../../routing/ingress/acme-orders.ts';
import type { ControllerContext } from '../context.ts';
import { Accounts } from './accounts.ts';
import { OrderBudget, type Wait } from './budget.ts';
import { AcmeError } from './connection.ts';
import { pollOrder } from './http-order.ts';
import { credentialsAnnotation, type Outcome } from './lego-job.ts';
import { deleteEndedJobs, runJob } from './lego-run.ts';
import { backoffLeftMs, directoryOf, dueInMs, mustWait, refusalOf, renewalMs, requestOf } from './plan.ts';
import { certificateId, type RenewalAdvice, RenewalInfo } from './renewal-info.ts';
import { encoded, fullQuota, readSecret, secretOfClass, writeCertificate, writeOrder } from './secrets.ts';

/** Secrets are not watched, and one with a valid certificate may be deleted. */
const secretPollIntervalMs = 5 * 60_000;
/** How soon corrected credentials are noticed. */
const backoffPollIntervalMs = 60_000;
const jobPollIntervalMs = 2_000;
const waitPollIntervalMs = 10_000;
/** An order that waits for its namespace's bound reports that again before its Event expires. */
const budgetPollIntervalMs = 30 * 60_000;
/** Further failed orders of a namespace keep no Secret in kube-system, and pause for `orderWindowMs`. */
const failuresMax = 30;
/** Longer reasons are cut, to fit into an Event. */
const reasonLengthMax = 900;

const isFor = (order: Order, one: WantedCertificate) =>
  order.directory === directoryOf(one.ownerClass) && order.hosts.join() === one.hosts.join();

export class Orders {
  /** By NAMESPACE/NAME of the certificate's Secret, the order's target. */
  wanted: ReadonlyMap<string, WantedCertificate> = new Map();
  readonly #context: ControllerContext;
  readonly #recorder: EventRecorder;
  /** The targets that have a running attempt. */
  readonly #running = new Set<string>();
  /** The targets whose failed order is stored. */
  readonly #failed = new Set<string>();
  readonly #budget: OrderBudget;
  readonly #accounts: Accounts;
  readonly #renewalInfo: RenewalInfo;
  /** By namespace: guards its budget and its quota. No request to a CA runs under it. */
  readonly #mutex = new KeyedMutex();

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#recorder = context.recorder('certificate-controller');
    this.#budget = new OrderBudget(context, (target) => this.wanted.has(target));
    this.#accounts = new Accounts(context);
    this.#renewalInfo = new RenewalInfo(context);
  }

  /** Returns the targets of the orders that earlier leaders left, and `NAMESPACE/` for each count of orders. */
  async resume(signal: AbortSignal): Promise<string[]> {
    const { items } = await this.#context.client.list(r.secrets, { namespace: acmeNamespace, labelSelector: orderLabel, signal });
    const orders = items.flatMap((secret) => orderIn(secret) ?? []);
    for (const { target, job, http } of orders) if (job ?? http) this.#running.add(target);
    for (const { target, failure } of orders) if (failure) this.#failed.add(target);

    const counted = await this.#budget.namespaces(signal);
    return [...orders.map(({ target }) => target), ...counted.map((namespace) => `${namespace}/`)];
  }

  /** Returns the time until the next step, or undefined if the certificate is no longer wanted. */
  async step(target: string, signal: AbortSignal): Promise<number | undefined> {
    const { client, clock } = this.#context;
    const record = await readSecret(client, acmeNamespace, orderName(target), signal);
    const stored = orderIn(record);
    if (stored?.job ?? stored?.http) this.#running.add(target);
    else this.#running.delete(target);
    if (record && stored && !this.#running.has(target)) await deleteEndedJobs(client, record, signal);

    const one = this.wanted.get(target);
    if (!one) return this.#forget(target, stored, signal);

    const directory = directoryOf(one.ownerClass);
    const held = await readSecret(client, one.namespace, one.secret, signal);
    const { inMs, replaces, advice } = await this.#renewalOf(target, one, held, stored, signal);
    // A missing grant is reported at once, not only when the renewal is due.
    const refusal = refusalOf(one);
    if (inMs === undefined || (inMs > 0 && !refusal)) {
      await this.#close(stored, signal);
      return Math.min(inMs ?? secretPollIntervalMs, secretPollIntervalMs);
    }

    const isCurrent = !refusal && stored && isFor(stored, one);
    if (isCurrent && stored.issued) {
      const { issued } = stored;
      return this.#mutex.run(one.namespace, () => this.#deliver(one, stored, issued, held, signal));
    }
    if (isCurrent && stored.http) return this.#pollOrder(one, stored, stored.http, held, signal);
    if (isCurrent && record && stored.job) {
      const outcome = await runJob(this.#context, this.#accounts, one.ownerClass, stored.job, record, signal);
      return outcome ? this.#endJob(one, stored, outcome, held, signal) : jobPollIntervalMs;
    }

    const inputs = await this.#inputsOf(one, signal);
    const failure = stored?.failure;
    const order: Order = { target, hosts: one.hosts, directory, inputs, replaces, failure };
    const pauseMs = failure && stored.inputs === inputs ? backoffLeftMs(failure, clock.wallMs()) : 0;
    if (pauseMs > 0) return Math.min(pauseMs, backoffPollIntervalMs);

    await this.#deleteJob(stored, signal);
    this.#running.delete(target);
    if (refusal) return this.#fail(one, order, refusal, signal);

    if (advice) {
      const page = advice.explanationURL ? `: ${advice.explanationURL.slice(0, reasonLengthMax)}` : '';
      const message = `The CA asks to renew the certificate in Secret ${one.secret} early${page}`;
      this.#recorder.record(one.owner, 'Normal', 'CertificateRenewalAdvised', message);
    }
    return this.#mutex.run(one.namespace, () => this.#start(one, order, held, signal));
  }

  async #forget(target: string, stored: Order | undefined, signal: AbortSignal): Promise<number | undefined> {
    await this.#close(stored, signal);
    this.#renewalInfo.forget(target);
    const { namespace = '' } = splitKey(target);
    if (this.wanted.values().some((other) => other.namespace === namespace)) return undefined;
    return (await this.#mutex.run(namespace, () => this.#budget.forget(namespace, signal))) ? undefined : orderWindowMs;
  }

  /** `inMs` is as that of `dueInMs`, unless the CA gives `advice` for an earlier time. */
  async #renewalOf(
    target: string,
    one: WantedCertificate,
    held: Secret | undefined,
    stored: Order | undefined,
    signal: AbortSignal,
  ): Promise<{ inMs: number | undefined; replaces?: string | undefined; advice?: RenewalAdvice }> {
    const { clock } = this.#context;
    const directory = directoryOf(one.ownerClass);
    const inMs = dueInMs(held, one.hosts, directory, clock.wallMs());
    if (!held || inMs === undefined) return { inMs };

    const replaces = await certificateId(textIn(held, 'tls.crt'));
    if (inMs === 0 || !replaces) return { inMs, replaces };
    // A renewal that has begun goes on, also if the next leader gets no advice.
    if (stored?.replaces === replaces && isFor(stored, one)) return { inMs: 0, replaces };

    const advice = await this.#renewalInfo.adviceFor(target, replaces, directory, signal);
    const advisedInMs = Math.max(0, (advice.renewMs ?? Number.POSITIVE_INFINITY) - clock.wallMs());
    return advisedInMs === 0 ? { inMs: 0, replaces, advice } : { inMs: Math.min(inMs, advisedInMs) };
  }

  async #inputsOf(one: WantedCertificate, signal: AbortSignal): Promise<string> {
    const secrets = await Promise.all(
      [credentialsAnnotation, bindingAnnotation].map((key) => secretOfClass(this.#context.client, one.ownerClass, key, signal)),
    );
    return shortDigest(JSON.stringify([requestOf(one), secrets.map((secret) => secret?.data)]));
  }

  async #start(one: WantedCertificate, order: Order, held: Secret | undefined, signal: AbortSignal): Promise<number> {
    const running = () => [...this.#running].flatMap((target) => this.wanted.get(target) ?? []);
    if (mustWait(one, running())) return waitPollIntervalMs;

    const quotaWait = held ? undefined : await this.#quotaWait(one, running(), signal);
    if (quotaWait) return this.#wait(one, quotaWait);

    const duplicate = usesDns(one.ownerClass) && (await this.#duplicateOf(one, signal));
    if (duplicate) return this.#deliver(one, order, duplicate, held, signal);

    const wait = await this.#budget.spend(one, held, signal);
    if (wait) return this.#wait(one, wait);

    const { csr, key } = await signingRequest(one.hosts);
    const attempt = { startedMs: this.#context.clock.wallMs(), key, csr: encoded(csr) };
    const started = usesDns(one.ownerClass)
      ? { job: { ...attempt, name: `acme-${shortDigest(attempt.csr)}` } }
      : { http: attempt };
    // Another namespace may have started meanwhile.
    if (mustWait(one, running())) return waitPollIntervalMs;

    this.#running.add(order.target);
    // The CA is contacted only in later steps, once it is clear that the result can be stored.
    await writeOrder(this.#context.client, { ...order, ...started }, signal);
    return 0;
  }

  async #pollOrder(
    one: WantedCertificate,
    order: Order,
    attempt: HttpAttempt,
    held: Secret | undefined,
    signal: AbortSignal,
  ): Promise<number> {
    const { client, clock } = this.#context;
    const pausedMs = attempt.pause ? periodLeftMs(attempt.pause.fromMs, attempt.pause.forMs, clock.wallMs()) : 0;
    if (pausedMs > 0) return Math.min(pausedMs, backoffPollIntervalMs);

    const connect = () => this.#accounts.clientOf(one.ownerClass, signal);
    const save = (http: HttpAttempt) => writeOrder(client, { ...order, http }, signal);
    const result = await pollOrder({ order, attempt, connect, save, clock }, signal);
    if ('issued' in result) return this.#accept(one, { ...order, http: undefined }, result.issued, held, signal);

    const { http, error } = result;
    if (error) await this.#fail(one, { ...order, http }, error, signal);
    else await writeOrder(client, { ...order, http }, signal);
    return Math.min(http?.pause?.forMs ?? backoffPollIntervalMs, backoffPollIntervalMs);
  }

  /** Delivers in the same step, so that the quota counts the Secret before the namespace's next order. */
  #accept(one: WantedCertificate, order: Order, issued: Issued, held: Secret | undefined, signal: AbortSignal): Promise<number> {
    return this.#mutex.run(one.namespace, async () => {
      await writeOrder(this.#context.client, { ...order, issued }, signal);
      this.#running.delete(order.target);
      await this.#budget.noteIssued(one, renewalMs(issued.chain), signal);
      return this.#deliver(one, { ...order, issued }, issued, held, signal);
    });
  }

  /** The Secrets that running attempts will add count too. */
  async #quotaWait(
    { namespace }: WantedCertificate,
    running: WantedCertificate[],
    signal: AbortSignal,
  ): Promise<Wait | undefined> {
    const { client } = this.#context;
    const own = running.filter((other) => other.namespace === namespace);
    const secrets = await Promise.all(own.map(({ secret }) => readSecret(client, namespace, secret, signal)));

    const quota = await fullQuota(client, namespace, 1 + secrets.filter((secret) => !secret).length, signal);
    if (!quota) return undefined;
    const reason = `ResourceQuota ${quota} has no room for its Secret. Delete a Secret, or raise the quota`;
    return { reason, waitMs: secretPollIntervalMs };
  }

  #wait({ owner }: WantedCertificate, { reason, waitMs }: Wait): number {
    this.#recorder.record(owner, 'Warning', 'CertificateOrderWaiting', `A certificate is not ordered yet: ${reason}`);
    return Math.min(waitMs, budgetPollIntervalMs);
  }

  /** A fresh certificate of the namespace for the same names. Many routes name one wildcard, and CAs limit duplicates. */
  async #duplicateOf(one: WantedCertificate, signal: AbortSignal): Promise<Issued | undefined> {
    const { client, clock } = this.#context;
    const directory = directoryOf(one.ownerClass);
    for (const [target, { namespace, secret, hosts }] of this.wanted) {
      if (namespace !== one.namespace || hosts.join() !== one.hosts.join()) continue;

      const order = orderIn(await readSecret(client, acmeNamespace, orderName(target), signal));
      const isUndelivered = order?.issued && isFor(order, one) && renewalMs(order.issued.chain) > clock.wallMs();
      if (isUndelivered) return order.issued;

      const held = await readSecret(client, namespace, secret, signal);
      const isFresh = dueInMs(held, hosts, directory, clock.wallMs());
      const chain = textIn(held, 'tls.crt');
      if (isFresh && !this.#renewalInfo.isDue(await certificateId(chain))) return { chain, key: textIn(held, 'tls.key') };
    }
    return undefined;
  }

  async #endJob(
    one: WantedCertificate,
    order: Order,
    outcome: Outcome,
    held: Secret | undefined,
    signal: AbortSignal,
  ): Promise<number> {
    const ended = { ...order, job: undefined };
    if ('reason' in outcome) {
      const nextMs = await this.#fail(one, ended, outcome.reason, signal);
      await this.#deleteJob(order, signal);
      return nextMs;
    }

    // The Job has the only copy of the chain until the order has it.
    await writeOrder(this.#context.client, { ...ended, ...outcome }, signal);
    await this.#deleteJob(order, signal);
    return this.#accept(one, ended, outcome.issued, held, signal);
  }

  async #deliver(
    one: WantedCertificate,
    order: Order,
    issued: Issued,
    held: Secret | undefined,
    signal: AbortSignal,
  ): Promise<number> {
    try {
      await writeCertificate(this.#context.client, order, issued, held, signal);
    } catch (error) {
      if (signal.aborted || isReason(error, 'Conflict') || isReason(error, 'AlreadyExists')) throw error;
      return this.#fail(one, order, `Failed to store the issued certificate: ${errorMessage(error)}`, signal);
    }

    const message = `Stored a new certificate for ${one.hosts.join(', ')} in Secret ${one.secret}`;
    this.#recorder.record(one.owner, 'Normal', 'CertificateIssued', message);
    await this.#close(order, signal);
    // The CA's renewal information is due.
    return backoffPollIntervalMs;
  }

  /** An attempt that is still in `order` goes on. */
  async #fail(
    { owner, namespace }: WantedCertificate,
    order: Order,
    cause: string | Error,
    signal: AbortSignal,
  ): Promise<number> {
    const { client, clock } = this.#context;
    const lastMs = clock.wallMs();
    const { count = 0, firstMs = lastMs } = order.failure ?? {};
    const reason = errorMessage(cause).slice(0, reasonLengthMax);
    const retryAfterMs = cause instanceof AcmeError ? cause.retryAfterMs : 0;

    this.#recorder.record(owner, 'Warning', 'CertificateNotIssued', `${reason}. This will be retried`);

    const others = [...this.#failed].filter((target) => target !== order.target && splitKey(target).namespace === namespace);
    if (others.length >= failuresMax && !order.issued && !order.http?.url) {
      await this.#close(order, signal);
      return orderWindowMs;
    }

    const failure = { count: order.http ? count || 1 : count + 1, firstMs, lastMs, reason, retryAfterMs };
    await writeOrder(client, { ...order, failure }, signal);
    if (!order.http) this.#running.delete(order.target);
    this.#failed.add(order.target);
    return backoffPollIntervalMs;
  }

  async #close(order: Order | undefined, signal: AbortSignal): Promise<void> {
    if (!order) return;
    await this.#deleteJob(order, signal);
    await ifFound(this.#context.client.delete(r.secrets, orderName(order.target), { namespace: acmeNamespace, signal }));
    this.#running.delete(order.target);
    this.#failed.delete(order.target);
  }

  async #deleteJob(order: Order | undefined, signal: AbortSignal): Promise<void> {
    if (!order?.job) return;
    const options = { namespace: acmeNamespace, propagationPolicy: 'Background', signal } as const;
    await ifFound(this.#context.client.delete(r.jobs, order.job.name, options));
  }
}

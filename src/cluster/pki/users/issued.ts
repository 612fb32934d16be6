/** Lists and revokes the credentials that users have made: tokens, certificates and join tokens (ADR 30). */
import { accountsMax, referredObject } from '../../../api/access/issued/issued-tokens.ts';
import type { IssuedRecord, ObjectRecord } from '../../../api/access/issued/records.ts';
import { storedList } from '../../../api/objects/lookups.ts';
import { onBehalfOf } from '../../../api/requests/user.ts';
import type { Api } from '../../../api/types.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { versionIn } from '../../../lib/version.ts';
import { type IssuedList, type IssuedView, isMadeBy } from '../../../machinery/access/user-access.ts';
import type { CertificateSigningRequest } from '../../../machinery/kinds/kind-types.ts';
import type { Node, Secret } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { unless } from '../../../machinery/values/status.ts';
import { tokenRecords } from '../../../records/cluster-records.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { isExpired } from '../../membership/index.ts';
import { refusal } from './roles.ts';

/** Earlier major releases neither write nor check these records. */
const firstMajor = 2;
/** Of a revocation, while the revoked credentials keep making new ones. Its result counts what is left. */
const roundsMax = 5;

export type IssuingApi = Pick<Api, 'client' | 'certificates' | 'issuedTokens'>;

export class IssuedCredentials {
  readonly #api: IssuingApi;
  readonly #store: ClusterStore;
  readonly #clock: Clock;

  constructor(options: { api: IssuingApi; store: ClusterStore; clock: Clock }) {
    this.#api = options.api;
    this.#store = options.store;
    this.#clock = options.clock;
  }

  list(): IssuedList {
    const isOlder = ({ status }: Node) => Number.parseInt(versionIn(status?.nodeInfo?.kubeletVersion) ?? '', 10) < firstMajor;
    const olderNodes = storedList<Node>(this.#store, 'core/nodes').filter(isOlder);
    return { items: this.#valid(), olderNodes: olderNodes.map(({ metadata }) => metadata.name) };
  }

  countMadeBy(name: string): number {
    return this.#valid().filter((one) => isMadeBy(one, name)).length;
  }

  /** NodeError 'AccessRefused' if an object stays. */
  async revokeMadeBy(name: string, signal: AbortSignal, author?: string): Promise<void> {
    const { certificates, issuedTokens } = this.#api;
    for (let round = 0; round < roundsMax; round++) {
      const refused: string[] = [];
      for (const record of issuedTokens.live()) {
        if (!('object' in record && isMadeBy(record, name) && this.#objectView(record))) continue;
        await this.#delete(record, signal, author).catch((error) =>
          refused.push(`${record.object.name}: ${errorMessage(error)}`),
        );
      }
      await issuedTokens.revokeMadeBy(name, signal);
      await certificates.revokeMadeBy(name, signal);
      for (const token of tokenRecords.list(this.#store).filter((one) => isMadeBy(one, name)))
        await this.#store.write({ conditions: [], operations: [tokenRecords.at(token.id).delete()] }, signal);

      if (refused.length > 0) throw refusal(`the others are revoked, but these could not be deleted: ${refused.join('; ')}`);
      await this.#store.barrier(signal);
      if (this.countMadeBy(name) === 0) return;
    }
  }

  async #delete({ type, object: { namespace, name, uid } }: ObjectRecord, signal: AbortSignal, author?: string): Promise<void> {
    const resource: r.Resource = type === 'certificate-request' ? r.certificateSigningRequests : r.secrets;
    const deletion = this.#api.client(onBehalfOf(author)).delete(resource, name, { namespace, preconditions: { uid }, signal });
    // It was deleted concurrently, or replaced by another.
    await unless(['NotFound', 'Conflict'], deletion);
  }

  #valid(): IssuedView[] {
    const nowMs = this.#clock.wallMs();
    const tokens = this.#api.issuedTokens.live().flatMap((record) => this.#view(record) ?? []);
    // A renewal for oneself is among the user's own certificates.
    const certificates = this.#api.certificates
      .live()
      .flatMap(({ name, madeBy, knownMs, untilMs }): IssuedView[] =>
        madeBy?.some((maker) => maker !== name)
          ? [{ type: 'certificate', subjects: [name], madeBy, madeMs: knownMs, untilMs }]
          : [],
      );
    const joinTokens = tokenRecords.list(this.#store).flatMap((token): IssuedView[] => {
      const { id, madeBy, expiresMs: untilMs, ttlMs, nodesLeft } = token;
      const isValid = madeBy && nodesLeft !== 0 && !isExpired(token, nowMs);
      return isValid ? [{ type: 'join-token', subjects: [id], madeBy, madeMs: untilMs - ttlMs, untilMs }] : [];
    });
    return [...tokens, ...certificates, ...joinTokens].sort((a, b) => a.madeMs - b.madeMs);
  }

  #view(record: IssuedRecord): IssuedView | undefined {
    if ('object' in record) return this.#objectView(record);
    const { type, madeBy, madeMs, untilMs } = record;
    if (record.type === 'token')
      return { type, subjects: [`${record.account.namespace}/${record.account.name}`], madeBy, madeMs, untilMs };
    const { accounts } = record;
    return { type, subjects: accounts, ...(accounts.length === accountsMax && { mayHaveOthers: true }), madeBy, madeMs, untilMs };
  }

  /** Undefined for a request that is signed, since its certificate has a record, or that never will be. */
  #objectView({ type, object, madeBy, madeMs }: ObjectRecord): IssuedView | undefined {
    const common = { type, madeBy, madeMs };
    if (type === 'certificate-request') {
      const { certificate, conditions = [] } = referredObject<CertificateSigningRequest>(this.#store, object)?.status ?? {};
      const isOver = certificate || conditions.some((one) => one.type === 'Denied' || one.type === 'Failed');
      return isOver ? undefined : { ...common, subjects: [object.name] };
    }

    const { metadata, data } = referredObject<Secret>(this.#store, object) ?? {};
    const secret = `${object.namespace}/${object.name}`;
    if (type === 'token-secret') {
      const account = metadata?.annotations?.['kubernetes.io/service-account.name'];
      return { ...common, subjects: [`${object.namespace}/${account}`], secret };
    }
    const untilMs = Date.parse(Buffer.from(data?.expiration ?? '', 'base64').toString());
    return { ...common, subjects: [], secret, ...(untilMs > 0 && { untilMs }) };
  }
}

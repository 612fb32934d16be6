/** What the owner of an Ingress wants beyond hosts and paths, whoever's words say it. Pure. */
import type { ConsumersWish } from './consumers.ts';
import type { Cors, HeaderChange, Treatment } from './model.ts';
import type { PathWishes } from './paths.ts';
import { commonRanges } from './ranges.ts';
import { type QuestionWords, questionOf, type SignInWish } from './sign-in.ts';
import type { UsersForm } from './users.ts';

/** Who can log in. */
export interface LoginWish {
  namespace: string;
  secret: string;
  form: UsersForm;
  realm: string;
  /** The header that tells pods who it is. */
  header?: string;
}

/** Which requests go to this Ingress instead of the one that has the path. */
export interface CanaryWish {
  header?: string;
  /** Left out: `always` and `never`. */
  headerValue?: string;
  cookie?: string;
  weight: number;
  total: number;
}

export interface Wishes extends PathWishes {
  /** Redirects requests without TLS to HTTPS. Left out: only if the host has a certificate. */
  toTls?: boolean;
  /** The status of that redirect. Left out: 308. */
  toTlsStatus?: number;
  /** Served with TLS alone, or without it alone. Left out: both. */
  only?: 'http' | 'https';
  treatment: Treatment;
  /** Paths whose type is left to the controller stand for themselves alone. */
  exact?: true;
  login?: LoginWish;
  signIn?: SignInWish;
  /** Those whose passwords and keys count if the treatment asks for them. */
  consumers?: ConsumersWish | undefined;
  /** The Secret with the authorities that must have signed the certificates of clients. */
  clients?: string;
  canary?: CanaryWish;
  /** The annotations, or values of them, that are not known here. */
  ignored: string[];
  /** Sentences about the fields of referenced objects that have no effect. */
  ignoredFields: string[];
  /** The ignored wishes that should keep somebody out, so that nobody may come in. */
  closing: string[];
  /** Other reasons why nobody may come in. */
  refusals: string[];
}

const corsDefaults: Cors = {
  origins: ['*'],
  methods: 'GET, PUT, POST, DELETE, PATCH, OPTIONS',
  headers: 'DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization',
  credentials: true,
  maxAgeSeconds: 1_728_000,
};

/** What single words say before it is known whether they count together. */
export interface Draft extends Wishes {
  /** Whose words they are. */
  readonly namespace: string;
  /** What the names of the annotations begin with that are read now. */
  prefix: string;
  cors: Cors;
  /** Counts only with `wanted`, which names the annotation that asks for it. */
  login: LoginWish & { wanted?: string };
  /** The words of ingress-nginx for a server that decides who gets in. */
  question: QuestionWords;
  /** Counts only with `wanted`. */
  canary: CanaryWish & { wanted?: boolean };
  /** Counts unless `anyClient` is set. Names the Secret as its annotation does. */
  authorities?: { wanted: string; secret: string };
  anyClient?: true;
  /** The name of a cookie, which alone asks for nothing. */
  cookie?: string;
  /** Traefik's objects that annotations name, as `NAMESPACE-NAME`. */
  middlewares: string[];
  options?: string;
  /** Kong's plugins that annotations name: those of the Ingress, then those of its Service. */
  plugins: string[][];
  /** The annotation by which lists of addresses count for a header instead, which anybody can write. */
  foreignSource?: string;
}

export const draftFor = (namespace: string): Draft => ({
  namespace,
  prefix: '',
  treatment: {},
  ignored: [],
  ignoredFields: [],
  closing: [],
  refusals: [],
  cors: { ...corsDefaults },
  middlewares: [],
  plugins: [],
  question: {},
  login: { namespace, secret: '', form: 'auth-file', realm: 'Authentication Required' },
  canary: { weight: 0, total: 100 },
});

export function finished(draft: Draft): Wishes {
  const {
    toTls,
    toTlsStatus,
    only,
    treatment,
    rewrite,
    strips,
    regular,
    exact,
    login,
    consumers,
    canary,
    ignored,
    closing,
    refusals,
  } = draft;
  const { wanted, ...whose } = login;
  const { wanted: isCanary, ...which } = canary;
  // The server reads no Secrets of namespaces other than the one in which they are asked for.
  const [secret = '', of = login.namespace] = login.secret.split('/').reverse();
  if (wanted && (!secret || of !== login.namespace)) closing.push(wanted);
  if (wanted && treatment.login) refusals.push('basic auth is configured twice');
  const question = questionOf(draft.question, draft.namespace);
  if (draft.signIn && question) refusals.push('external auth is configured twice');
  const signIn = draft.signIn ?? question;
  const demanded = draft.anyClient ? undefined : draft.authorities;
  const [clients, where = login.namespace] = (demanded?.secret ?? '').split('/').reverse();
  if (demanded && where !== login.namespace) closing.push(demanded.wanted);
  if (demanded) Object.assign(treatment, { isChecked: true, namesClient: true });
  if (draft.foreignSource && (treatment.sources || treatment.denied)) closing.push(draft.foreignSource);
  if (treatment.cookie && draft.cookie) treatment.cookie = draft.cookie;
  if (closing.length + refusals.length > 0) treatment.sources = [];
  return {
    treatment,
    ignored,
    ignoredFields: [...new Set(draft.ignoredFields)],
    closing,
    refusals,
    ...(toTls === undefined ? {} : { toTls }),
    ...(toTlsStatus && { toTlsStatus }),
    ...(only && { only }),
    ...(rewrite === undefined ? {} : { rewrite }),
    ...(strips && { strips }),
    ...(regular && { regular }),
    ...(exact && { exact }),
    ...(wanted ? { login: { ...whose, secret } } : {}),
    ...(signIn && { signIn }),
    ...(consumers && { consumers }),
    ...(clients && { clients }),
    ...(isCanary ? { canary: which } : {}),
  };
}

/** Lets in only who is in these ranges, and in those that were named before. */
export function admit({ treatment }: Draft, ranges: readonly string[]): void {
  treatment.sources = treatment.sources ? commonRanges(treatment.sources, ranges) : [...ranges];
}

export function refuse({ treatment }: Draft, ranges: readonly string[]): void {
  treatment.denied = [...(treatment.denied ?? []), ...ranges];
}

export function changeHeaders({ treatment }: Draft, of: 'request' | 'response', changes: readonly HeaderChange[]): void {
  if (changes.length > 0) treatment[`${of}Headers`] = [...(treatment[`${of}Headers`] ?? []), ...changes];
}

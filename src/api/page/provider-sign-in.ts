/** OIDC sign-in: `/ui/openid` redirects to the provider, which redirects back to `/ui/openid/callback`. */
import { tryParse } from '../../lib/collections/json.ts';
import { failure, StatusError, unauthorized } from '../../machinery/values/status.ts';
import type { Authenticator } from '../access/authentication.ts';
import { cookie, cookieIn } from '../access/page-request.ts';
import type { Authorization, OpenIdFlow, PendingSignIn } from '../access/tokens/open-id-flow.ts';
import type { OpenIdProvider } from '../access/tokens/open-id-provider.ts';
import type { DashboardSessions } from '../access/tokens/page-sessions.ts';
import type { AuditRecorder } from '../audit/recorder.ts';
import type { Exchange } from '../requests/exchange.ts';

/** Timeout for signing in at the provider. */
const signInTimeoutSeconds = 900;
const notBegun = 'this sign-in took over 15 minutes, or began in another tab or at another address: try again';

export class ProviderSignIn {
  readonly #provider: Pick<OpenIdProvider, 'flow'>;
  readonly #sessions: DashboardSessions;
  readonly #authenticator: Authenticator;
  readonly #recorder: AuditRecorder | undefined;

  constructor(options: {
    provider: Pick<OpenIdProvider, 'flow'>;
    sessions: DashboardSessions;
    authenticator: Authenticator;
    recorder: AuditRecorder | undefined;
  }) {
    this.#recorder = options.recorder;
    this.#provider = options.provider;
    this.#sessions = options.sessions;
    this.#authenticator = options.authenticator;
  }

  /** Whether a provider is configured. */
  get isThere(): boolean {
    return this.#provider.flow !== undefined;
  }

  /** StatusError 401 when the provider was removed during the sign-in. */
  get #flow(): OpenIdFlow {
    const { flow } = this.#provider;
    if (!flow) throw unauthorized();
    return flow;
  }

  get #begunCookie(): string {
    return `${this.#sessions.cookieName}-begun`;
  }

  /** Always redirects. On failure, the dashboard shows the error. */
  async serve(exchange: Exchange): Promise<void> {
    try {
      if (exchange.path === '/ui/openid') await this.#begin(exchange);
      else await this.#finish(exchange);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      this.#recorder?.failed(exchange, exchange.request, error.code);
      redirect(exchange, `/ui/#refused=${encodeURIComponent(error.message)}`);
    }
  }

  async #begin(exchange: Exchange): Promise<void> {
    this.#send(exchange, await this.#flow.begin(callbackOf(exchange)));
  }

  #send(exchange: Exchange, { address, begun }: Authorization): void {
    const value = Buffer.from(JSON.stringify(begun)).toString('base64url');
    // The callback is a cross-site navigation, which a SameSite=Strict cookie does not survive.
    exchange.setHeader('set-cookie', cookie(this.#begunCookie, value, { seconds: signInTimeoutSeconds, sameSite: 'Lax' }));
    redirect(exchange, address);
  }

  async #finish(exchange: Exchange): Promise<void> {
    const { query, signal } = exchange;
    const begun = decode(cookieIn(exchange.request, this.#begunCookie));
    // Without this check, a crafted link could show the user arbitrary text.
    if (!begun || query.get('state') !== begun.state) throw failure(401, 'Unauthorized', notBegun);
    const tokens = await this.#flow.finish(query, callbackOf(exchange), begun);
    if ('address' in tokens) return this.#send(exchange, tokens);
    const { name } = await this.#authenticator.userOfSignIn(tokens.token, signal);
    const secret = await this.#sessions.open(name, tokens, signal);
    this.#recorder?.dashboard('sign-in', exchange.request, name);
    exchange.setHeader('set-cookie', [cookie(this.#sessions.cookieName, secret), cookie(this.#begunCookie, '')]);
    redirect(exchange, '/ui/');
  }
}

/** This redirect URI must be registered with the provider. */
function callbackOf({ request }: Exchange): string {
  return `https://${request.headers[':authority' as 'host'] ?? request.headers.host}/ui/openid/callback`;
}

function redirect(exchange: Exchange, location: string): void {
  exchange.relay(302, { location, 'content-length': 0 });
  exchange.end();
}

function decode(value: string | undefined): PendingSignIn | undefined {
  return value ? (tryParse(Buffer.from(value, 'base64url').toString()) as PendingSignIn | undefined) : undefined;
}

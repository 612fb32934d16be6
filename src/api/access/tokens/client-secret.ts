/** Client authentication at the OIDC token endpoint. Pure. Sources: RFC 6749, 2.3.1, and OpenID Connect Core 1.0, 9. */

export interface ClientAuthMethod {
  name: 'none' | 'client_secret_basic' | 'client_secret_post';
  /** Additional form fields. */
  members: Record<string, string>;
  authorization?: string;
}

export interface SecretFacts {
  clientId: string;
  secret: string | undefined;
  /** The methods listed in the provider's metadata. */
  supported: readonly string[] | undefined;
  /** The method that last succeeded. */
  known: ClientAuthMethod['name'] | undefined;
}

/** The methods to try, in order. HTTP Basic is the default of clients and providers. */
export function clientAuthMethods({ clientId, secret, supported, known }: SecretFacts): ClientAuthMethod[] {
  if (!secret) return [{ name: 'none', members: { client_id: clientId } }];
  const pair = [clientId, secret].map(formEncoded).join(':');
  const basic: ClientAuthMethod = {
    name: 'client_secret_basic',
    members: {},
    authorization: `Basic ${Buffer.from(pair).toString('base64')}`,
  };
  const post: ClientAuthMethod = { name: 'client_secret_post', members: { client_id: clientId, client_secret: secret } };
  const methods = [basic, post].filter(({ name }) => supported?.includes(name) ?? true);
  return (methods.length > 0 ? methods : [basic]).sort((a, b) => Number(b.name === known) - Number(a.name === known));
}

/** Form encoding: a space becomes a plus. */
const formEncoded = (text: string) => new URLSearchParams([['', text]]).toString().slice(1);

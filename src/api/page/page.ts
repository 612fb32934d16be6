/** The dashboard at `/ui/`: its public files and its sign-in. */
import type { ClusterStore } from '../../store/types.ts';
import type { Authenticate } from '../http/handler.ts';
import { sendJson } from '../http/responses.ts';
import { unknownResource } from '../registry.ts';
import type { Exchange } from '../requests/exchange.ts';
import { DashboardFiles } from './files.ts';
import { originsOfNodes, sourcesOf } from './node-origins.ts';
import type { ProviderSignIn } from './provider-sign-in.ts';
import type { SignIn } from './sign-in.ts';

export class Dashboard {
  readonly #files = new DashboardFiles();
  readonly #store: ClusterStore;
  readonly #signIn: SignIn;
  readonly #provider: ProviderSignIn;

  constructor(options: { store: ClusterStore; signIn: SignIn; provider: ProviderSignIn }) {
    this.#store = options.store;
    this.#signIn = options.signIn;
    this.#provider = options.provider;
  }

  /** Whether a request is for the dashboard. Browsers that open `/` are redirected there; other clients get the list of paths. */
  takes(exchange: Exchange): boolean {
    const { path, method } = exchange;
    if (path === '/ui' || path.startsWith('/ui/')) return true;
    return path === '/' && method === 'GET' && exchange.header('accept').startsWith('text/html');
  }

  /** StatusError. */
  async serve(exchange: Exchange, authenticate: Authenticate): Promise<void> {
    const { path, method } = exchange;
    if (!path.startsWith('/ui/')) {
      exchange.relay(302, { location: '/ui/', 'content-length': 0 });
      return exchange.end();
    }
    const name = path.slice('/ui/'.length);
    // The cookie of an expired session must not prevent a new sign-in.
    if (name === 'session' && method === 'POST') return this.#signIn.begin(exchange);
    if (name === 'session' && method === 'DELETE' && !exchange.query.has('all')) return this.#signIn.end(exchange);
    if (name === 'session' || name === 'codes') return this.#signIn.serve(exchange, await authenticate(exchange.signal));
    if (method !== 'GET' && method !== 'HEAD') throw unknownResource();
    if (name === 'ways') return sendJson(exchange, 200, { hasProvider: this.#provider.isThere });
    if (this.#provider.isThere && (name === 'openid' || name === 'openid/callback')) return this.#provider.serve(exchange);
    const nodes = sourcesOf(originsOfNodes(this.#store.local));
    if (await this.#files.serve(exchange, name === 'terminal' ? 'terminal.html' : name, nodes)) return;
    // All other paths are dashboard views, including `ingresses.networking.k8s.io`. A missing file is not one.
    const isFile = /^[^/]+\.(css|js|svg)$/.test(name) && !exchange.header('accept').includes('text/html');
    if (isFile || !(await this.#files.serve(exchange, 'index.html', nodes))) throw unknownResource();
  }
}

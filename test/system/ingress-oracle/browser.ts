/** What a browser remembers of one host: its cookies, and for the comparison the pod that each Service has used. Pure. */
import type { Delivery } from './pods.ts';

export class Browser {
  /** By name and path. */
  readonly #cookies = new Map<string, { pair: string; path: string }>();
  readonly #pods = new Map<string, string>();

  /** Longest path first, as in RFC 6265. */
  cookiesFor(target: string): string {
    return [...this.#cookies.values()]
      .filter(({ path }) => `${target}/`.startsWith(path.replace(/\/?$/, '/')))
      .sort((a, b) => b.path.length - a.path.length)
      .map(({ pair }) => pair)
      .join('; ');
  }

  store(setCookies: readonly string[] = []): void {
    for (const cookie of setCookies) {
      const [pair = ''] = cookie.split(';');
      const path = /; *path=([^;]+)/i.exec(cookie)?.[1] ?? '/';
      this.#cookies.set(`${pair.split('=')[0]} ${path}`, { pair, path });
    }
  }

  /** `lost` if another pod of the Service has had the previous request. */
  sessionAt({ service, pod }: Delivery): 'kept' | 'lost' {
    const before = this.#pods.get(service) ?? pod;
    this.#pods.set(service, pod);
    return before === pod ? 'kept' : 'lost';
  }
}

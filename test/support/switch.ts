/** An isolated switch, with attached network namespaces at 10.0.0.1, 10.0.0.2 and so on. */
import { execFileSync } from 'node:child_process';

const ip = (...words: string[]) => execFileSync('ip', words, { stdio: ['ignore', 'ignore', 'inherit'] });

export class Switch {
  readonly #name: string;
  readonly #namespaces: string[] = [];

  /** No other network namespace has a name that begins with `name`. */
  constructor(name: string) {
    this.#name = name;
    ip('netns', 'add', name);
    ip('-n', name, 'link', 'add', 'switch', 'type', 'bridge');
    ip('-n', name, 'link', 'set', 'switch', 'up');
  }

  /** Returns the name of a new network namespace. */
  connect(): string {
    const number = this.#namespaces.length + 1;
    const namespace = `${this.#name}-${number}`;
    ip('netns', 'add', namespace);
    this.#namespaces.push(namespace);
    ip('-n', this.#name, 'link', 'add', `to-${number}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
    ip('-n', this.#name, 'link', 'set', `to-${number}`, 'master', 'switch', 'up');
    ip('-n', namespace, 'link', 'set', 'lo', 'up');
    ip('-n', namespace, 'address', 'add', `10.0.0.${number}/24`, 'dev', 'eth0');
    ip('-n', namespace, 'link', 'set', 'eth0', 'up');
    ip('-n', namespace, 'route', 'add', 'default', 'via', '10.0.0.254');
    return namespace;
  }

  close(): void {
    for (const namespace of [...this.#namespaces, this.#name]) ip('netns', 'delete', namespace);
  }
}

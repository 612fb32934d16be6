/** How `why` names what a route calls. Pure. */
import { isIP } from 'node:net';
import type { Call } from '../../network/index.ts';

export const effects = {
  'auth server': 'requests that need it are denied',
  'error pages': 'they are not shown',
  backend: 'it gets no requests',
};

export const hostNameOf = ({ to }: Call): string | undefined => ('name' in to && !isIP(to.name) ? to.name : undefined);

export const targetText = ({ purpose, to }: Call): string =>
  `its ${purpose} ${'service' in to ? `${to.namespace}/${to.service}` : to.name}:${to.port}`;

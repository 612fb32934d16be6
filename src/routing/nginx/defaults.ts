/** The protections that ingress-nginx gives every Ingress. Pure. Source: its documentation, "ConfigMap". */
import type { BackendOptions } from '../model.ts';

/** Those who move from ingress-nginx give its class to the built-in controller. */
export const nginxClass = 'nginx';

export const nginxDefaults = { hsts: true, bodyBytesMax: 2 ** 20 } as const satisfies BackendOptions;

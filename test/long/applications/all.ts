import type { Application } from './application.ts';
import { dnsmasq } from './cases/dnsmasq.ts';
import { files } from './cases/files.ts';
import { gitServer } from './cases/git.ts';
import { postgres } from './cases/postgres.ts';
import { rabbitmq } from './cases/rabbitmq.ts';
import { redis } from './cases/redis.ts';
import { registry } from './cases/registry.ts';
import { wireguard } from './cases/wireguard.ts';

export const applications: readonly Application[] = [redis, dnsmasq, gitServer, postgres, rabbitmq, registry, wireguard, files];

/** `node mirror.ts ARCHIVE ADDRESS`: a registry mirror on port 5000 that has one OCI image under every name. As a proxy, it refuses all. */
import { execFileSync } from 'node:child_process';
import { createServer } from 'node:http';

const [archive = '', address] = process.argv.slice(2);
const read = (name: string) => execFileSync('tar', ['-xOf', archive, name], { maxBuffer: 64 << 20 });
const [{ digest: manifest, mediaType }] = JSON.parse(read('index.json').toString()).manifests;

createServer(({ url = '' }, response) => {
  const digest = /sha256:\w+/.exec(url)?.[0] ?? manifest;
  response
    .writeHead(200, { 'content-type': mediaType, 'docker-content-digest': digest })
    .end(read(`blobs/${digest.replace(':', '/')}`));
})
  .on('connect', (_request, socket) => socket.on('error', () => socket.destroy()).end('HTTP/1.1 403 Forbidden\r\n\r\n'))
  .listen(5000, address, () => console.log('listening'));

/** The pods and clients of proxy-behavior.test.ts, as `Program`s. */

/** Each address in 127.0.1.0/24 is a pod. Port 8080 speaks HTTP/1.1, port 8082 HTTP/2. The path says how it responds. */
export const podsProgram = `
const http = require('node:http'), http2 = require('node:http2');
const counts = {}, held = [];
const handle = (request, response) => {
  counts[request.url] = (counts[request.url] ?? 0) + 1;
  const read = () => request.resume().on('end', () => respond(request, response));
  if (request.url.startsWith('/stall')) held.push(read);
  else read();
};
const respond = ({ url, socket, headers, stream }, response) => {
  if (url.startsWith('/close')) return stream ? stream.session.destroy() : socket.end();
  if (url.startsWith('/reset')) return stream ? stream.close(http2.constants.NGHTTP2_INTERNAL_ERROR) : socket.resetAndDestroy();
  // Only the missing end shows that this body is incomplete.
  if (url.startsWith('/cut')) return response.write('{}', () => held.push(() => socket.end()));
  if (url.startsWith('/hold')) {
    if (url.endsWith('stream')) response.write(' ');
    response.on('close', () => (counts[url + ' closed'] = 1));
    return held.push(() => response.end('{}'));
  }
  response.end(JSON.stringify({ pod: socket.localAddress, headers }));
};
const upgrade = (_, socket) => {
  socket.on('error', () => {}).write('HTTP/1.1 101 Switching Protocols\\r\\nUpgrade: websocket\\r\\nConnection: Upgrade\\r\\n');
  socket.write('Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\\r\\n\\r\\n');
  held.push(() => socket.end('{}'));
};
const servers = [[http.createServer({ keepAliveTimeout: 0 }, handle).on('upgrade', upgrade), 8080], [http2.createServer(handle), 8082]];
const listening = Promise.all(servers.map(([server, port]) => new Promise((done) => server.listen(port, '0.0.0.0', done))));
const answer = async ({ release }) => {
  await listening;
  if (release) for (const end of held.splice(0)) end();
  return { ...counts, held: held.length };
};`;

export interface Request {
  host: string;
  path?: string;
  method?: string;
  headers?: Record<string, string>;
  tls?: boolean;
  h2?: boolean;
  /** Requests with the same name share a connection. */
  connection?: string;
  /** The client's address. */
  from?: string;
  /** Closes its sending side after the request. */
  endsEarly?: boolean;
  /** The size of an HTTP/2 request's body. */
  bodyBytes?: number;
  /** Resets the connections or HTTP/2 streams of the requests that wait, and sends none. */
  leave?: boolean;
  /** Sends none, and answers with `Progress`. */
  progress?: boolean;
}

/** Of the HTTP/2 requests that wait. */
export interface Progress {
  /** Those whose response has begun. */
  answered: number;
  /** What they have sent of their bodies. */
  sentBytes: number;
}

export interface HttpResponse {
  /** Or the error. */
  status: number | string;
  pod?: string;
  /** As the pod got them. */
  headers?: Record<string, string>;
  location?: string;
  /** The body was incomplete, or not from a pod. */
  isCut?: true;
  isReused?: boolean;
  /** The organization in the server's certificate. */
  certified?: string;
}

/** Never retries. */
export const clientsProgram = `
const http = require('node:http'), https = require('node:https'), http2 = require('node:http2');
const { json } = require('node:stream/consumers');
const agents = {}, sessions = {}, waiting = new Set(), streams = new Set();
const progressNow = () => ({
  answered: [...streams].filter((one) => one.status).length,
  sentBytes: [...streams].reduce((sum, one) => sum + one.sentBytes, 0),
});
const upload = async (stream, bytes) => {
  const chunk = Buffer.alloc(2 ** 14);
  for (; stream.sentBytes < bytes; stream.sentBytes += chunk.length) await new Promise((done) => stream.write(chunk, done));
  stream.end();
};
const answer = ({ host, path = '/', method = 'GET', headers, tls, h2, connection, from, endsEarly, bodyBytes, leave, progress }) => new Promise((resolve) => {
  if (progress) return resolve(progressNow());
  if (leave) {
    for (const stream of streams) stream.close(http2.constants.NGHTTP2_CANCEL);
    return resolve([...waiting].map((request) => request.socket.resetAndDestroy()).length);
  }
  const failed = (error) => resolve({ status: error.message });
  const read = (body, found) => json(body).catch(() => ({ isCut: true })).then((seen) => resolve({ ...found, ...seen }));
  const body = method === 'POST' ? 'amount=10' : undefined;
  if (h2) {
    const open = () => http2.connect('https://127.0.0.1', { servername: host, rejectUnauthorized: false }).on('error', failed);
    const session = connection ? (sessions[connection] ??= open()) : open();
    const stream = session.request({ ':method': method, ':path': path, ':authority': host, ...headers }).on('error', () => {});
    streams.add(Object.assign(stream, { sentBytes: 0 }));
    let text = '';
    stream.on('response', (got) => (stream.status = got[':status'])).on('data', (data) => (text += data));
    stream.on('close', () => {
      streams.delete(stream);
      if (!connection) session.close();
      // Node ends a cancelled stream like a complete one.
      read([stream.rstCode ? '' : text], { status: stream.status ?? 'reset' });
    });
    return bodyBytes ? upload(stream, bodyBytes) : stream.end(body);
  }
  const { request, Agent } = tls ? https : http;
  const agent = connection ? (agents[connection] ??= new Agent({ keepAlive: true })) : false;
  const options = { host: '127.0.0.1', localAddress: from, servername: host, rejectUnauthorized: false, agent };
  const sent = request({ ...options, method, path, headers: { host, ...headers } }).on('error', failed);
  waiting.add(sent.on('close', () => waiting.delete(sent)));
  // The pod's first bytes can arrive together with its headers.
  sent.on('upgrade', (_, socket, head) => (socket.unshift(head), read(socket, { status: 101 }))).on('response', (response) => {
    const certified = response.socket.getPeerCertificate?.().subject?.O;
    read(response, { status: response.statusCode, location: response.headers.location, isReused: sent.reusedSocket, certified });
  });
  sent.end(body, () => endsEarly && sent.socket.end());
});`;

/** One replica of `openLog`. It appends what a client publishes in the protocol of NATS, so that both systems have the same client. */
import { createServer } from 'node:net';
import { openLog } from '@engram/replication';

const { port, ...options } = JSON.parse(process.argv[2]);
const log = await openLog(options);

function streamInfo() {
  const { primary, peers } = log.status();
  const replicas = peers.map(({ connected, lag }) => ({ current: connected && !lag?.entries }));
  return { cluster: { leader: primary, replicas } };
}

createServer({ noDelay: true }, (socket) => {
  let rest = Buffer.alloc(0);
  let responses = '';
  const respond = (to, result) => {
    const body = JSON.stringify(result);
    if (responses === '') process.nextTick(() => (socket.write(responses), (responses = '')));
    responses += `MSG ${to} 1 ${body.length}\r\n${body}\r\n`;
  };
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf('\r\n'); end >= 0; end = rest.indexOf('\r\n')) {
      const [verb, subject, replyTo, length] = rest.toString('latin1', 0, end).split(' ');
      const next = end + 2 + (verb === 'PUB' ? Number(length) + 2 : 0);
      if (rest.length < next) return;
      if (verb === 'PUB' && subject !== 'entries') respond(replyTo, streamInfo());
      else if (verb === 'PUB')
        log.append(rest.subarray(end + 2, next - 2)).then(
          (seq) => respond(replyTo, { seq }),
          (error) => respond(replyTo, { error: error.message }),
        );
      rest = rest.subarray(next);
    }
  });
}).listen(port, '127.0.0.1');

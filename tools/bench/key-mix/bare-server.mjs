// The baseline of the mix: node:http serializes one record for every request. It prints its port.
import { createServer } from 'node:http';

const record = JSON.parse(process.argv[2]);
const server = createServer((request, response) => {
  request.resume();
  response.setHeader('content-type', 'application/json; charset=utf-8');
  response.end(JSON.stringify(record));
});
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
// It ends with the benchmark.
process.stdin.on('end', () => process.exit()).resume();

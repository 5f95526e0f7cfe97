// `node read-range.ts HOST:PORT stream|range` reads all bulk keys and prints the byte count. It is a separate process,
// so that receiving a large response does not distort the test's measurements.
import { RawReader } from "./bulk.ts";

const [endpoint = "", how] = process.argv.slice(2);
const reader = new RawReader(endpoint);
console.log(how === "stream" ? await reader.rangeStream() : await reader.range());
reader.close();

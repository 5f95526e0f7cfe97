// The rows of the settings matrix on nodes with IPv6.
import { testMatrix } from "./matrix.ts";

testMatrix("ipv6", ["some", "all"]);

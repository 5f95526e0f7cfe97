// The rows of the settings matrix on nodes with IPv4.
import { testMatrix } from "./matrix.ts";

testMatrix("ipv4");

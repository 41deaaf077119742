<?php
echo "begun";
flush();
// A signal ends a single sleep early, which would hide a request that is cut.
for ($end = microtime(true) + 4; microtime(true) < $end;) usleep(50000);
echo "finished";

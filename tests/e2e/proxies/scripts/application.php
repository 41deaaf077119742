<?php
// Answers with the name of its pod.
echo gethostname();

echo "started in $HOSTNAME" >>/site/data/starts.txt
trap exit TERM
httpd -f -p 8080 -h /site &
wait

echo "started in $HOSTNAME" >>/site/data/starts.txt
echo "serving on port 8080"
trap exit TERM
httpd -f -p 8080 -h /site &
wait
